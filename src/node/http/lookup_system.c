/* Name resolution of the client-only build. It uses the system's resolver, because only that knows
 * the domains of a VPN and multicast DNS on macOS. The resolver's own timeouts apply. */
#include <netdb.h>

#include "base/array.h"
#include "os/sockaddr.h"
#include "src/node/http/connection.h"

int lookup(const char *host, const struct wait_limits *wait_limits,
           struct address addresses[static LOOKUP_ADDRESSES_MAX], size_t *ret_count,
           struct error *error)
{
    static const int families[] = {AF_INET, AF_INET6};
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    size_t count = 0;
    const int status = getaddrinfo(host, NULL, &hints, &found);
    if (status != 0 && status != EAI_NONAME)
        return error_set(error, ERROR_UNAVAILABLE, "cannot resolve \"%s\": %s", host,
                         gai_strerror(status));
    for (size_t i = 0; i < ARRAY_LENGTH(families); i++)
        for (const struct addrinfo *node = found; node != NULL; node = node->ai_next)
            if (node->ai_family == families[i] && count < LOOKUP_ADDRESSES_MAX)
                addresses[count++] = sockaddr_to_address(node->ai_addr);
    if (status == 0)
        freeaddrinfo(found);
    if (count == 0)
        return error_set(error, ERROR_NOT_FOUND, "host \"%s\" not found", host);
    *ret_count = count;
    return 0;
}
