/* Lists of ports such as "80,443", in annotations and in the status of containers. */
#ifndef SHOAL_BASE_STATUS_PORT_LIST_H
#define SHOAL_BASE_STATUS_PORT_LIST_H

#include <stdint.h>

#include "base/ascii.h"

/* Begins a message about ports that should be open. */
#define PORT_LIST_CLOSED "nothing listens on port "

/* Returns the port at `*list`, and advances past it and its comma. Returns 0 without advancing if
 * no port is there. */
static inline uint16_t port_list_next(const char **list)
{
    const char *at = *list;
    uint32_t port = 0;
    while (is_digit(*at) && port <= UINT16_MAX)
        port = port * 10 + (uint32_t)(*at++ - '0');
    if (port == 0 || port > UINT16_MAX)
        return 0;
    *list = at + (*at == ',');
    return (uint16_t)port;
}

static inline bool port_list_has(const char *list, uint16_t port)
{
    for (uint16_t next; (next = port_list_next(&list)) != 0;)
        if (next == port)
            return true;
    return false;
}

#endif
