/* The key and the options of one acquire, the rival that competes for it, and its result. */
#pragma once
#include "tests/programs/callbacks.h"

#include <memory>
#include <stop_token>

class request {
public:
    explicit request(const step &it)
        : key(it.key == contest::shared ? key_of("shared", it.shared_key)
                                        : key_of("own", it.number)),
          it_(it)
    {
        options.auto_renew = it.renews;
        options.wait_ms = it.key == contest::timeout ? 1 + it.pause_us / 1000 : DLOCK_FOREVER;
        if (it.key == contest::token || it.key == contest::signal) {
            options.cancel_token = token_.get();
        }
        if (it.key >= contest::release) {
            rival_acquire(&rival_, key);
        }
    }
    request(const request &) = delete;
    ~request()
    {
        ender_.reset();
        dlock_release(&rival_);
    }

    /* Another thread ends the wait: before, during or after the start of the call. */
    void end_wait_soon()
    {
        if (it_.key >= contest::release && it_.key != contest::timeout) {
            ender_.emplace([this] {
                pause_us(it_.pause_us);
                end_wait();
            });
        }
    }

    void end_wait()
    {
        if (it_.key == contest::release) {
            dlock_release(&rival_);
        } else if (it_.key == contest::token) {
            dlock_token_cancel(token_.get());
        } else if (it_.key == contest::signal) {
            raise_signal(token_.get());
        } else if (it_.key == contest::stop_token) {
            stop_.request_stop();
        }
    }

    dlock::lock acquire(const dlock::factory &factory) const
    {
        return it_.key == contest::stop_token ? factory.acquire(key, options, stop_.get_token())
                                              : factory.acquire(key, options);
    }

    std::optional<dlock::pending<dlock::lock>> start() const
    {
        std::optional<dlock::pending<dlock::lock>> call;
        with_factory([&](const dlock::factory &factory) {
            call = it_.key == contest::stop_token
                       ? factory.acquire_async(key, options, stop_.get_token())
                       : factory.acquire_async(key, options);
            if (!program->has_loop) {
                note_renewer(false);
            }
        });
        return call;
    }

    const std::string key;
    dlock_options options = long_lease();

private:
    const step &it_;
    dlock_lock rival_ = DLOCK_INIT;
    std::unique_ptr<dlock_token> token_ = std::make_unique<dlock_token>();
    std::stop_source stop_;
    std::optional<own_thread> ender_;
};

/* Any call may be UNREACHABLE, because a brief lease that times out ends the connection. */
inline bool is_fitting_failure(const step &it, int code)
{
    return code == DLOCK_UNREACHABLE || (code == DLOCK_TIMEOUT && it.key == contest::timeout) ||
           (code == DLOCK_CANCELLED && it.key >= contest::token);
}

inline void use_result(const step &it, const dlock_lock *handle)
{
    if (in_child) {
        check_not_held(handle, "a call that the child has inherited has no reason");
    } else if (dlock_is_acquired(handle)) {
        check(it.key <= contest::release, rule::exclusion, "a key of the rival was granted");
        if (it.key == contest::shared) {
            work_alone(it.shared_key, dlock_fence(handle), it.pause_us);
        }
    } else {
        const int code = dlock_why(handle)->code;
        check(code != DLOCK_OK, rule::reason, "a result has neither a lock nor a reason");
        check(code == DLOCK_OK || is_fitting_failure(it, code) || tested == nullptr, rule::reason,
              "an acquire failed with an unexpected code");
    }
}
