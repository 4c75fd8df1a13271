/* The simplest lock on blocking hiredis, to compare dlock with. */
#ifndef BENCH_SUPPORT_FLOOR_LOCK_H
#define BENCH_SUPPORT_FLOOR_LOCK_H

#include <cstdint>
#include <cstring>
#include <string>

#include <hiredis/hiredis.h>

namespace bench {

const char COMPARE_AND_DELETE[] =
    "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) "
    "else return 0 end";

/* The least that a lock can do: SET key owner NX PX n, and EVALSHA of compare-and-delete. As fast
 * as blocking hiredis goes: argument vectors, not format strings, which cost another 4 %. The owner
 * is as long and as random to the eye as ours, but drawn by a cheap generator. */
class floor_lock {
public:
    floor_lock(redisContext *context, const std::string &key) : context_(context), key_(key)
    {
        if (context == nullptr) {
            return; /* whoever made it knows why */
        }
        redisReply *reply =
            static_cast<redisReply *>(redisCommand(context, "SCRIPT LOAD %s", COMPARE_AND_DELETE));
        if (reply != nullptr && reply->type == REDIS_REPLY_STRING) {
            sha_.assign(reply->str, reply->len);
        }
        freeReplyObject(reply);
    }

    /* False: *failure says why. */
    bool pair(std::string *failure)
    {
        draw_owner();
        const std::string expiry = std::to_string(DLOCK_DEFAULT_EXPIRY_MS); /* allocates nothing */
        const char *set[] = {"SET", key_.c_str(), owner_, "NX", "PX", expiry.c_str()};
        const size_t set_lengths[] = {3, key_.size(), OWNER_LENGTH, 2, 2, expiry.size()};
        const char *del[] = {"EVALSHA", sha_.c_str(), "1", key_.c_str(), owner_};
        const size_t del_lengths[] = {7, sha_.size(), 1, key_.size(), OWNER_LENGTH};
        return ask(6, set, set_lengths, REDIS_REPLY_STATUS, "OK", 0, failure) &&
               ask(5, del, del_lengths, REDIS_REPLY_INTEGER, nullptr, 1, failure);
    }

private:
    enum { OWNER_LENGTH = 36 };

    void draw_owner()
    {
        for (int word = 0; word < 3; word++) {
            random_ ^= random_ << 13;
            random_ ^= random_ >> 7;
            random_ ^= random_ << 17;
            for (int i = 0; i < 12; i++) {
                owner_[12 * word + i] = "0123456789abcdef"[random_ >> (4 * i) & 15];
            }
        }
    }

    bool ask(int count, const char **words, const size_t *lengths, int type, const char *text,
             long long number, std::string *failure)
    {
        redisReply *reply =
            static_cast<redisReply *>(redisCommandArgv(context_, count, words, lengths));
        bool good = reply != nullptr && reply->type == type &&
                    (text != nullptr ? strcmp(reply->str, text) == 0 : reply->integer == number);
        if (!good) {
            *failure = std::string("the floor's ") + words[0] + ": " +
                       (reply == nullptr        ? context_->errstr
                        : reply->str != nullptr ? reply->str
                                                : "an unexpected reply");
        }
        freeReplyObject(reply);
        return good;
    }

    redisContext *context_;
    std::string key_;
    std::string sha_;
    char owner_[OWNER_LENGTH + 1] = "";
    uint64_t random_ = 88172645463325252u;
};

}  // namespace bench

#endif /* BENCH_SUPPORT_FLOOR_LOCK_H */
