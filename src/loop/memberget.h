/* Asks the API of another member from a job's thread. */
#ifndef SHOAL_LOOP_MEMBERGET_H
#define SHOAL_LOOP_MEMBERGET_H

#include "http/client.h"
#include "jobs.h"

/* A GET; only 200 is a success. ERROR_NOT_FOUND: another answer, whose message `error` has. */
int member_get(struct jobs *jobs, uint64_t node, const char *path, uint32_t head_ms_max,
               const atomic_bool *cancelled, struct http_exchange **ret_exchange,
               struct error *error);

#endif
