/* Queues the passwords of requests for the password worker, and remembers the correct ones.
 * Namespaces take turns, and so do the client addresses within a namespace. Guessing passwords, or
 * choosing a costly hash, therefore delays other users by one verification at most. */
#ifndef SHOAL_INGRESS_HTTP_PASSWORD_CACHE_H
#define SHOAL_INGRESS_HTTP_PASSWORD_CACHE_H

#include "routing/connection_and_memory_budget.h"
#include "src/ingress/http/password_worker.h"

struct logins;
struct login;

/* `seed` must be secret. `done` receives the `user` of each login that was not canceled, which is
 * freed by then. */
struct logins *logins_new(struct password_worker *worker, uv_loop_t *loop, uint64_t seed,
                          void (*done)(void *user, bool matches));

/* Returns true if the same attempt has succeeded recently. */
bool logins_is_known(struct logins *logins, const struct password_attempt *attempt);
/* Queues the attempt. The account of its namespace must outlive the login. */
struct login *logins_add(struct logins *logins, const struct password_attempt *attempt,
                         struct account *account, const uint8_t ip[static 16], void *user);
void logins_cancel(struct logins *logins, struct login *login);

#endif
