/* The protocol versions, groups and cipher suites of all of Shoal's TLS servers and clients.
 *
 * OpenSSL's defaults let a peer choose algorithms that take a hundred times as long as the usual
 * ones, at no cost to itself (CVE-2002-20001). Every context therefore comes from here, which
 * scripts/checks/calls enforces. docs/reference/open-ports.md lists the costs that remain. */
#ifndef SHOAL_TLS_POLICY_H
#define SHOAL_TLS_POLICY_H

typedef struct ssl_ctx_st SSL_CTX;

enum tls_role { TLS_CLIENT, TLS_SERVER };

/* Creates a context without certificates, which the caller frees with SSL_CTX_free(). Never returns
 * NULL. The policy uses the message callback, so the caller must not replace it. */
SSL_CTX *tls_policy_context_new(enum tls_role role);

#endif
