/* dlock::factory: owns a dlock_factory, and acquires locks. */
#pragma once
#include "cxx/values.h"
#include "cxx/options.h"
#include "cxx/pending.h"
#include "cxx/lock.h"

namespace dlock {

/* The destructor calls dlock_close. Any number of threads may share a factory. */
class factory {
public:
    /* Throws std::system_error if dlock_open fails. Without exceptions, or with an error_code, the
     * factory is then false, and every acquire fails with the same error. */
    explicit factory(detail::text url, const dlock_config &config = dlock_config())
    {
        open(url, config);
        detail::throw_if_failed(why_);
    }
    factory(detail::text url, std::error_code &code) : factory(url, dlock_config(), code) {}
    factory(detail::text url, const dlock_config &config, std::error_code &code)
    {
        open(url, config);
        code = error();
    }
    factory(factory &&other) noexcept { swap(other); }
    factory &operator=(factory other) noexcept
    {
        swap(other);
        return *this;
    }
    ~factory() { dlock_close(factory_); }

    explicit operator bool() const noexcept { return get() != nullptr; }
    std::error_code error() const noexcept { return detail::code_of(why_); }
    const dlock_error &why() const noexcept { return why_; }
    dlock_factory *get() const noexcept { return factory_; }
    void stop() const noexcept { dlock_stop(get()); }

    /* For an event loop. After either call, asynchronous calls start no thread, and their results
     * are delivered only by process(). */
    int fd() const noexcept { return dlock_fd(get()); }
    void process() const noexcept { dlock_process(get()); }

    DLOCK_CXX_NODISCARD lock acquire(detail::text key, const options &how = options()) const
    {
        return acquire_with(key, how, nullptr);
    }

    /* All keys or none: see dlock_acquire_all. `keys` is a list in braces, or any container. */
    template <class Keys = std::initializer_list<detail::text>>
    DLOCK_CXX_NODISCARD lock_group acquire_all(const Keys &keys,
                                               const options &how = options()) const
    {
        return acquire_all_with(strings_of(keys), how, nullptr);
    }

    DLOCK_CXX_NODISCARD pending<lock> acquire_async(detail::text key,
                                                    const options &how = options()) const
    {
        return acquire_async_with(key, how, nullptr);
    }

#ifdef __cpp_lib_jthread
    /* A stop ends these with DLOCK_CANCELLED, whether it is requested before or during the call. */
    [[nodiscard]] lock acquire(detail::text key, const options &how,
                               const std::stop_token &stop) const
    {
        detail::stop_token_watch watch(stop);
        return acquire_with(key, how, &watch);
    }

    template <class Keys = std::initializer_list<detail::text>>
    [[nodiscard]] lock_group acquire_all(const Keys &keys, const options &how,
                                         const std::stop_token &stop) const
    {
        detail::stop_token_watch watch(stop);
        return acquire_all_with(strings_of(keys), how, &watch);
    }

    [[nodiscard]] pending<lock> acquire_async(detail::text key, const options &how,
                                              const std::stop_token &stop) const
    {
        return acquire_async_with(key, how, std::make_unique<detail::stop_token_watch>(stop));
    }
#endif

private:
    friend class mutex;

    void open(detail::text url, const dlock_config &config)
    {
        const std::string ended(url.data != nullptr ? url.data : "", url.size);
        factory_ = dlock_open(url.data ? ended.c_str() : nullptr, &config, &why_);
    }

    void swap(factory &other) noexcept
    {
        std::swap(factory_, other.factory_);
        std::swap(why_, other.why_);
    }

    /* Completes the options, and the object that is to hold the lock. False: that has the error. */
    bool prepare(detail::holding &held, dlock_options &fields, const options &how,
                 detail::stop_watch *stop) const noexcept
    {
        if (why_.code != DLOCK_OK) {
            held.fail(why_);
            return false;
        }
        if (stop != nullptr && fields.cancel_token != nullptr) {
            held.fail(detail::error_of(DLOCK_ARGUMENT,
                                       "Pass either a stop_token or a cancel_token, not both."));
            return false;
        }

        if (stop != nullptr) {
            fields.cancel_token = &stop->token;
            dlocki_ref_get(factory_, &stop->factory);
        }
        held.on_lost = how.handler_;
        return true;
    }

    lock acquire_with(detail::text key, const options &how, detail::stop_watch *stop) const
    {
        lock got;
        dlock_options fields = how.in_c(key.size);
        if (prepare(got.held_, fields, how, stop)) {
            (void)dlock_acquire(get(), got.get(), key.data, &fields);
        }
        return got;
    }

    pending<lock> acquire_async_with(detail::text key, const options &how,
                                     std::unique_ptr<detail::stop_watch> stop) const
    {
        pending<lock> started;
        detail::call &call = *started.call_;
        dlock_options fields = how.in_c(key.size);
        call.stop = std::move(stop);

        if (prepare(call.held, fields, how, call.stop.get())) {
            dlocki_async_acquire(get(), &call.held.handle, key.data, &fields);
        }
        return started;
    }

    template <class Keys> static std::vector<std::string> strings_of(const Keys &keys)
    {
        std::vector<std::string> strings;
        for (const auto &each : keys) {
            const detail::text key(each);
            strings.emplace_back(key.data != nullptr ? key.data : "", key.size);
        }
        return strings;
    }

    lock_group acquire_all_with(const std::vector<std::string> &keys, const options &how,
                                detail::stop_watch *stop) const
    {
        lock_group group;
        group.locks_.resize(keys.size());
        group.row_.resize(keys.size());

        std::vector<const char *> pointers;
        dlock_options fields = DLOCK_INIT;
        bool has_nul = false;
        bool lengths_differ = false;
        bool ready = true;
        for (const std::string &key : keys) {
            fields = how.in_c(0);
            ready = prepare(group[pointers.size()].held_, fields, how, stop);
            pointers.push_back(key.c_str());
            has_nul = has_nul || key.find('\0') != std::string::npos;
            lengths_differ = lengths_differ || key.size() != keys[0].size();
        }

        if (has_nul && lengths_differ) {   /* C has one key_length for all */
            group[0].held_.fail(detail::error_of(
                DLOCK_ARGUMENT, "If a key contains a NUL byte, all must have the same length."));
        } else if (ready) {
            fields.key_length = has_nul ? keys[0].size() : 0;
            group.is_complete_ =
                dlock_acquire_all(get(), group.row_.data(), pointers.data(), keys.size(), &fields);
            group.take_row();
        }
        return group;
    }

    dlock_factory *factory_ = nullptr;
    dlock_error why_ = DLOCK_INIT;
};

}  // namespace dlock
