/* The worker's side of tcp/query.h. */
#ifndef SHOAL_TCP_PARSER_H
#define SHOAL_TCP_PARSER_H

#include "worker/worker.h"

struct tcp_response;

enum tcp_read { TCP_READ_DATA, TCP_READ_END, TCP_READ_BROKEN, TCP_READ_NO_HANDSHAKE };

/* Waits for more plaintext, which is valid until the next call. */
enum tcp_read tcp_response_read(struct tcp_response *response, struct bytes *ret_data);

/* Calls `parse` for one query after the other, until the agent stops the worker. `setup` is
 * aligned, and `result` is zeroed. `parse` must read at least once. */
[[noreturn]] void tcp_parser_serve(struct worker_task *task,
                                   void (*parse)(struct bytes setup, struct tcp_response *response,
                                                 void *result));

#endif
