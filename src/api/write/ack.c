/* Parses ?ack=local|majority|all&ackTimeout=SECONDS, which selects the nodes that must persist a
 * write. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "shoal/majority.h"
#include "src/api/write/write.h"

/* By default, a write waits up to this long to become visible on all live nodes, so that the
 * client's next request can go to any node. */
#define SHOWN_MS 100

bool ack_parse(struct api_request *request, enum core_ack *ret_ack, uint32_t *ret_timeout_ms)
{
    static const char *const levels[] = {
        [CORE_ACK_LOCAL] = "local", [CORE_ACK_MAJORITY] = "majority", [CORE_ACK_ALL] = "all"};
    const struct core *core = request->api->host.core;
    const char *level = request_query(request, "ack");
    const char *timeout = request_query(request, "ackTimeout");
    char *end = NULL;
    unsigned long timeout_s = timeout != NULL ? strtoul(timeout, &end, 10) : 0;
    if (timeout != NULL &&
        (timeout[0] < '1' || timeout[0] > '9' || *end != '\0' || timeout_s > ACK_TIMEOUT_S_MAX)) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "ackTimeout must be a number of seconds from 1 to %d", ACK_TIMEOUT_S_MAX);
        return false;
    }
    if (level == NULL) {
        *ret_ack = CORE_ACK_SHOWN;
        *ret_timeout_ms = SHOWN_MS;
        return true;
    }
    *ret_timeout_ms = (uint32_t)timeout_s * 1000;
    for (size_t i = 0; i < ARRAY_LENGTH(levels); i++)
        if (string_equal(level, levels[i])) {
            *ret_ack = (enum core_ack)i;
            if (*ret_ack == CORE_ACK_MAJORITY && core_permanent_count(core) == 1 &&
                core_has_temporary_nodes(core))
                respond_warning(
                    request,
                    "the cluster has one permanent node, so --ack majority means one disk");
            return true;
        }
    respond_failure(request, 400, "BadRequest", NULL,
                    "ack must be local, majority or all, not '%.40s'", level);
    return false;
}
