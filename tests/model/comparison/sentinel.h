/* Compares the model with a real sentinel. */

/* Its file is its first argument, and there it writes what it learns. */
static redisContext *sentinel_start(const char *directory, pid_t *pid)
{
    char path[256];
    char address[256];
    (void)snprintf(path, sizeof path, "%s/sentinel.conf", directory);
    (void)snprintf(address, sizeof address, "%s/sentinel.sock", directory);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fprintf(file, "port 0\nunixsocket %s\nsentinel monitor led 127.0.0.1 %d 1\n", address,
            closed_port());
    assert_int_equal(fclose(file), 0);
    *pid = redis_start(directory, NULL, (const char *[]){path, "--sentinel", NULL});
    assert_true(redis_wait(pid, address, NULL));
    return redisConnectUnix(address);
}

TEST(a_sentinel_answers_as_a_real_one_does)
{
    static const char *const words[] = {"SENTINEL GET-MASTER-ADDR-BY-NAME led",
                                        "sentinel get-master-addr-by-name other",
                                        "SENTINEL GET-MASTER-ADDR-BY-NAME",
                                        "SENTINEL",
                                        "SENTINEL FOO",
                                        "SENTINEL MASTER other",
                                        "PING",
                                        "SELECT 0",
                                        "EVALSHA 0123456789012345678901234567890123456789 0",
                                        "SET key value",
                                        "WAIT 1 1",
                                        "PUBSUB NUMSUB a",
                                        "SCRIPT FLUSH",
                                        "INFO replication",
                                        "CLIENT SETNAME me",
                                        "PUBLISH a b",
                                        "UNSUBSCRIBE a",
                                        "SUBSCRIBE +switch-master +promoted-slave",
                                        "PING",
                                        "SENTINEL GET-MASTER-ADDR-BY-NAME led",
                                        "SELECT 0",
                                        "CLIENT SETNAME me",
                                        "SUBSCRIBE a",
                                        "UNSUBSCRIBE a +switch-master +promoted-slave",
                                        "SENTINEL GET-MASTER-ADDR-BY-NAME led"};
    const struct model_master master = {"led", "127.0.0.1", closed_port(), 0};
    struct model *model = model_open(both.lua, NULL, NULL);
    struct model_client client = {0};
    pid_t pid = 0;
    redisContext *real = sentinel_start(both.server.directory, &pid);
    model_switches(model)->master = &master;
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        struct line line = {0};
        struct model_reply out = {0};
        line_words(&line, words[i]);
        model_execute(model, &client, line.argc, line.argv, line.lengths, 0, &out);
        send_real(real, &line);
        compare_stream(words[i], &out, real);
        free(out.bytes);
    }
    redisFree(real);
    process_kill(&pid);
    model_client_close(model, &client);
    model_close(model);
}
