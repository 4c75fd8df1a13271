/* The C++ layer's arguments and results: texts, durations, errors and callbacks. */
#pragma once
#include "public.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstring>
#include <future>
#include <initializer_list>
#include <memory>
#include <new>
#include <string>
#include <thread>
#include <utility>
#include <vector>
#if DLOCKI_CXX >= 202002L && __has_include(<stop_token>)
#include <stop_token>
#endif

/* These two allow `lock.error() == DLOCK_BUSY`. */
inline std::error_code make_error_code(dlock_code code) noexcept
{
    if (code == DLOCK_OK) {
        return std::error_code();
    }
    return std::error_code(code, dlock::guard::category());
}

namespace std {
template <> struct is_error_code_enum<dlock_code> : true_type {};
}  // namespace std

namespace dlock {
namespace detail {

/* Reads a member of a handle that another thread may be writing. */
template <class T> T load(const T &from) noexcept
{
#ifdef DLOCKI_MSVC
    return reinterpret_cast<const std::atomic<T> &>(from).load(std::memory_order_acquire);
#else
    return __atomic_load_n(&from, __ATOMIC_ACQUIRE);
#endif
}

/* A C string, a std::string or a std::string_view, for the time of a call. NULL stays NULL, so that
 * the C functions can report it. */
struct text {
    text(const char *string) noexcept : data(string), size(string ? std::strlen(string) : 0) {}
    template <class String,
              class = decltype(static_cast<const char *>(std::declval<const String &>().data()))>
    text(const String &string) noexcept
        : data(string.size() > 0 ? string.data() : ""), size(string.size())
    {
    }
    const char *data;
    size_t size;
};

/* The id of a job, as a C string. An invalid one becomes "", so that the C functions report it. */
struct job_id {
    explicit job_id(text id) noexcept
    {
        if (id.size > 0 && id.size < sizeof bytes && !std::memchr(id.data, 0, id.size)) {
            std::memcpy(bytes, id.data, id.size);
        }
    }
    char bytes[DLOCK_ONCE_ID_MAX + 1] = {};
};

/* Any std::chrono::duration, rounded up to milliseconds. A negative one becomes 0, because -1 would
 * mean forever. The longest ones, such as hours::max(), do not overflow. */
struct milliseconds {
    template <class Rep, class Period>
    milliseconds(std::chrono::duration<Rep, Period> time) noexcept
    {
        const double longest = 1e15;
        double exact = std::chrono::duration<double, std::milli>(time).count();
        if (exact > longest) {
            exact = longest;
        } else if (!(exact > 0)) {   /* also if it is not a number */
            exact = 0;
        }

        count = static_cast<int64_t>(exact);
        if (static_cast<double>(count) < exact) {
            count++;
        }
    }
    /* In C, 0 selects a default. A duration of 0 must not silently mean 30 s, or no limit. */
    int64_t nonzero() const noexcept { return count > 0 ? count : 1; }
    int32_t narrow() const noexcept
    {
        return count < INT32_MAX ? static_cast<int32_t>(count) : INT32_MAX;
    }
    int64_t count;
};

inline std::error_code code_of(const dlock_error &why) noexcept
{
    return static_cast<dlock_code>(why.code);
}

template <size_t size> dlock_error error_of(dlock_code code, const char (&text)[size]) noexcept
{
    dlock_error why = {code, -1, 0, {}};
    static_assert(size <= sizeof why.text, "the text is too long");
    std::memcpy(why.text, text, size);
    return why;
}

/* Does nothing in a program without exceptions. */
inline void throw_if_failed(const dlock_error &why)
{
    if (why.code != DLOCK_OK) {
#if defined(__cpp_exceptions)
        throw dlocki_exception(why, guard::category());
#endif
    }
}

/* A base for classes whose objects must stay in place. */
struct pinned {
    pinned() = default;
    pinned(const pinned &) = delete;
    pinned &operator=(const pinned &) = delete;
};

/* As std::function, but the function need not be copyable. */
template <class Argument> struct callback : pinned {
    virtual ~callback() = default;
    virtual void operator()(Argument argument) = 0;
};

template <class Argument, class Function> struct callback_for final : callback<Argument> {
    explicit callback_for(Function &&given) : function(std::move(given)) {}
    void operator()(Argument argument) override { function(std::forward<Argument>(argument)); }
    Function function;
};

/* Cancels a token when a std::stop_token is stopped, or at once if it already is. */
struct stop_watch : pinned {
    virtual ~stop_watch() = default;
    dlock_token token = DLOCK_INIT;
    dlocki_ref factory = DLOCK_INIT;
};

#ifdef __cpp_lib_jthread
struct stop_token_watch final : stop_watch {
    struct canceller {
        dlock_token *token;
        void operator()() const noexcept { dlock_token_cancel(token); }
    };
    explicit stop_token_watch(const std::stop_token &given)
        : stop(given), on_stop(given, canceller{&token})
    {
    }
    /* In a forked child, on_stop's destructor could wait for a request_stop() of the parent. */
    ~stop_token_watch() override
    {
        if (!stop.stop_requested() || !dlocki_is_inherited(&factory)) {
            on_stop.~stop_callback();
        }
    }
    const std::stop_token stop;
    union {
        std::stop_callback<canceller> on_stop;
    };
};
#endif

}  // namespace detail

/* What release_async() gives. It converts to true if the lock was still held, and is released. */
class result {
public:
    explicit result(const dlock_error &why = dlock_error()) noexcept : why_(why) {}
    operator bool() const noexcept { return why_.code == DLOCK_OK; }
    std::error_code error() const noexcept { return detail::code_of(why_); }
    const dlock_error &why() const noexcept { return why_; }

private:
    dlock_error why_;
};

}  // namespace dlock
