#include "src/node/runtime/policy/resolv_conf.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <string.h>

#include "base/text.h"

#define KEYWORD "nameserver"

/* Returns true if the line names a server, and copies its address. */
static bool is_server(const char *line, size_t size_bytes, char address[static INET_ADDRSTRLEN])
{
    size_t at = sizeof(KEYWORD) - 1;
    if (size_bytes <= at || memcmp(line, KEYWORD, at) != 0 || !isblank((unsigned char)line[at]))
        return false;
    while (at < size_bytes && isblank((unsigned char)line[at]))
        at++;
    size_t end = at;
    while (end < size_bytes && !isspace((unsigned char)line[end]))
        end++;
    address[0] = '\0'; /* Stays empty if the address is too long for IPv4. */
    if (end - at < INET_ADDRSTRLEN) {
        memcpy(address, line + at, end - at);
        address[end - at] = '\0';
    }
    return true;
}

static bool is_reached_by_pods(const char *address)
{
    struct in_addr ip;
    return inet_pton(AF_INET, address, &ip) == 1 && ip.s_addr != htonl(INADDR_ANY) &&
           ntohl(ip.s_addr) >> 24 != IN_LOOPBACKNET;
}

size_t resolver_filter(const char *text, struct buf *ret_text)
{
    size_t servers_count = 0;
    while (*text != '\0') {
        char address[INET_ADDRSTRLEN];
        size_t size_bytes = strcspn(text, "\n");
        bool server = is_server(text, size_bytes, address);
        if (!server || is_reached_by_pods(address)) {
            buf_append(ret_text, text, size_bytes);
            buf_append_byte(ret_text, '\n');
            servers_count += server;
        }
        text += size_bytes + (text[size_bytes] == '\n');
    }
    return servers_count;
}

/* Appends the domains of the last "search" or "domain" line, which is the one that counts. */
static void put_domains(const char *text, struct buf *domains)
{
    while (*text != '\0') {
        size_t size_bytes = strcspn(text, "\n"), keyword_bytes = strlen("search");
        if (string_has_prefix(text, "search") || string_has_prefix(text, "domain")) {
            buf_clear(domains);
            buf_append(domains, text + keyword_bytes, strcspn(text, "#;\n") - keyword_bytes);
        }
        text += size_bytes + (text[size_bytes] == '\n');
    }
}

void resolver_extend(struct buf *text, const char *additions)
{
    buf_auto_t domains = BUF_INIT;
    put_domains(buf_text(text), &domains);
    if (string_has_prefix(additions, "search"))
        buf_printf(text, "\nsearch%s%s", buf_text(&domains), additions + strlen("search"));
    else
        buf_printf(text, "\n%s", additions);
}
