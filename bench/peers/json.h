/* Writes the results as JSON. */
#ifndef PEERS_JSON_H
#define PEERS_JSON_H

#include "results.h"

namespace peers {

inline void json_spread(FILE *out, const char *name, const std::vector<double> &values)
{
    fprintf(out, "\"%s\": {\"median\": %.6g, \"least\": %.6g, \"most\": %.6g}, ", name,
            bench::median(values), bench::quantile(values, 0), bench::quantile(values, 1));
}

inline void json_figure(FILE *out, const char *name, const figure &shown)
{
    fprintf(out, "\"%s\": {\"value\": %.6g, \"lower_bound\": %s}, ", name, shown.value,
            shown.lower_bound ? "true" : "false");
}

inline void json_row(FILE *out, const contestant &who, const scenario &in, const measured &of)
{
    fprintf(out, "{\"library\": \"%s\", \"version\": \"%s\", \"processes\": %zu, \"hold_ms\": %d, ",
            who.name.c_str(), who.version.c_str(), in.processes, in.hold_ms);
    if (in.processes == 1) {
        json_spread(out, "acquire_and_release_us", of.pairs_us);
    } else {
        json_spread(out, "gap_ms", of.gap_ms);
        fprintf(out, "\"gap_99_ms\": %.6g, ", GAP_99.of(of).value);
        json_spread(out, "handoffs_a_second", of.handoffs);
        json_spread(out, "served_a_second", of.served);
    }
    json_spread(out, "acquisitions_a_second", of.acquisitions);
    json_figure(out, "wait_99_ms", WAIT_99.of(of));
    json_figure(out, "longest_wait_ms", LONGEST_WAIT.of(of));
    json_spread(out, "server_us", of.server_us);
    json_spread(out, "ping_ms", of.pings_ms);
    fprintf(out, "\"commands\": %.6g}", of.commands);
}

/* One object for each library in each scenario, so that it reads as a table. */
inline void json_comparison(FILE *out, const char *prefix, const results &found,
                            const comparison &at)
{
    fprintf(out, ", \"%sround_trip_ms\": %.6g, \"%sresults\": [", prefix, at.round_trip_ms, prefix);
    const char *separator = "\n";
    for (size_t i = 0; i < found.scenarios.size(); i++) {
        for (const contestant &each : at.contestants) {
            if (each.of[i].is_left_out()) {
                continue;
            }
            fputs(separator, out);
            json_row(out, each, found.scenarios[i], each.of[i]);
            separator = ",\n";
        }
    }
    fputs("\n]", out);
}

/* "results" has only loopback, because its readers expect one object per library and scenario. */
inline void json(FILE *out, const results &found)
{
    fprintf(out, "{\"machine\": \"%s\", \"server\": \"%s\", \"batch_seconds\": %.3g",
            bench::machine().c_str(), found.server.c_str(), found.batch_seconds);
    json_comparison(out, "", found, found.loopback);
    json_comparison(out, "delayed_", found, found.delayed);
    json_comparison(out, "sentinel_", found, found.sentinel);
    fputs("}\n", out);
}

}  // namespace peers

#endif /* PEERS_JSON_H */
