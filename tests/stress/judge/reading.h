/* A history with impossible notes is not judged. */
#ifndef STRESS_JUDGE_READING_H
#define STRESS_JUDGE_READING_H

#include "tests/stress/paper.h"

TEST(test_nonsense_is_not_judged)
{
    static const int16_t wrong[][2] = {{NOTE_ENTERED, 0}, {NOTE_LEAVING, 0}, {NOTE_LEFT, 0},
                                       {NOTE_WROTE, 0},   {NOTE_CLASH, 0},   {NOTE_DIED + 1, 0},
                                       {-1, 0},           {NOTE_ASKED, 1},   {NOTE_ASKED, -1}};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        clear(1, 1);
        write_note(0, wrong[i][0], wrong[i][1], 10);
        assert_false(judge(&paper.history, &paper.verdict));
    }
    clear(1, 1);
    hold(0, 10, 20, 30, 1);
    write_note(0, NOTE_WROTE, 0, 40);
    assert_false(judge(&paper.history, &paper.verdict));
    clear(1, 1);
    enter(0, 0, 10, 20, 30, 1);
    write_note(0, NOTE_CLASH, 0, 40)->other = 1;
    assert_false(judge(&paper.history, &paper.verdict));
    for (int kind = -1; kind <= NOTE_DIED; kind++) {
        bool inside = kind == NOTE_RENEWED || (kind >= NOTE_WROTE && kind <= NOTE_LEAVING) ||
                      (kind >= NOTE_CLASH && kind != NOTE_DEGRADED && kind != NOTE_GARBLED) ||
                      kind == NOTE_ASKED;
        clear(1, 2);
        enter(0, 0, 10, 20, 30, 1);
        write_note(0, kind, 0, 40);
        assert_int_equal(judge(&paper.history, &paper.verdict), inside);
        paper.notes[0][2].key = 1;   /* of another lock than that which it holds */
        assert_int_equal(judge(&paper.history, &paper.verdict),
                         kind == NOTE_ASKED || kind == NOTE_DIED || kind == NOTE_BREACH);
    }
    clear(1, 1);
    write_note(0, NOTE_BREACH, 0, 10)->code = FINDING_COUNT;
    assert_false(judge(&paper.history, &paper.verdict));
    clear(1, 1);
    write_fault(FAULT_KINDS, -1, 0, 1);
    assert_false(judge(&paper.history, &paper.verdict));
    clear(1, 1);
    write_fault(0, 1, 0, 1);
    assert_false(judge(&paper.history, &paper.verdict));
}

#endif /* STRESS_JUDGE_READING_H */
