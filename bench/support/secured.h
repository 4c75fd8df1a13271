/* A port with TLS for a private server. */
#ifndef BENCH_SUPPORT_SECURED_H
#define BENCH_SUPPORT_SECURED_H

#include "server.h"
#include "tests/harness/certificates.h"

namespace bench {

/* The server's other port, and whom to trust there. */
struct secured {
    certificate authority = {};
    certificate its = {};
    int port = port_find();

    bool make()
    {
        return certificate_make(&authority, nullptr, "authority", -1, 1) &&
               certificate_make(&its, &authority, "IP:127.0.0.1", -1, 1);
    }
    std::vector<std::string> options() const
    {
        return {"--tls-port",         std::to_string(port),
                "--tls-cert-file",    its.file,
                "--tls-key-file",     its.key_file,
                "--tls-ca-cert-file", authority.file,
                "--tls-auth-clients", "no"};
    }
    std::string url() const { return "rediss://127.0.0.1:" + std::to_string(port); }
};

}  // namespace bench

#endif /* BENCH_SUPPORT_SECURED_H */
