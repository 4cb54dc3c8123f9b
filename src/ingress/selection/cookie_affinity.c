/* Cookie affinity, as in ingress-nginx. The cookie holds a hash of the pod's address, so every
 * node's proxy understands it without shared state. If that pod is not available, the request is
 * balanced as usual and its response sets a new cookie. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "routing/fields.h"
#include "src/ingress/http/http_internal.h"

void affinity_configure(struct target *target, const char *name, const char *path,
                        const char *attributes)
{
    buf_auto_t all = BUF_INIT;
    mem_free(target->cookie_name);
    mem_free(target->cookie_attributes);
    target->cookie_name = target->cookie_attributes = NULL;
    if (name[0] == '\0')
        return;
    buf_printf(&all, "; Path=%s%s", path[0] != '\0' ? path : "/", attributes);
    target->cookie_name = mem_strdup(name);
    target->cookie_attributes = mem_strdup(buf_text(&all));
}

uint64_t affinity_read(const struct target *target, const struct http1_head *head)
{
    char text[17];
    struct bytes value;
    if (target->cookie_name == NULL || !fields_find_cookie(head, target->cookie_name, &value))
        return 0;
    TEXT_FORMAT(text, "%.*s", BYTES_ARGS(value));
    return strtoull(text, NULL, 16);
}

uint64_t affinity_of(const struct downstream *client)
{
    return client->tries == 0 ? client->affinity : 0;
}

void affinity_set_cookie(const struct downstream *client, struct buf *head)
{
    const struct target *target = client->target;
    if (target->cookie_name == NULL || client->pod == NULL ||
        pod_hash(client->pod) == client->affinity)
        return;
    buf_auto_t field = BUF_INIT;
    const bool adds_secure =
        client->secure && strstr(target->cookie_attributes, "; Secure") == NULL;
    buf_printf(&field, "Set-Cookie: %s=%016" PRIx64 "%s%s; HttpOnly\r\n", target->cookie_name,
               pod_hash(client->pod), target->cookie_attributes, adds_secure ? "; Secure" : "");
    http1_add_fields(head, bytes_of_buf(&field));
}
