#include "src/agent/ingress_proxy/concurrency_limits.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/integer.h"
#include "base/text.h"
#include "dns/resolve.h"
#include "ingress/feed.h"
#include "model/kind.h"
#include "model/kube/shoal.h"
#include "model/object/concurrency.h"
#include "seal/at_rest.h"
#include "src/agent/addresses/subnet.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"

/* Returns 0 if the Service has no valid limit. */
static uint32_t request_limit_of(const struct core *core, const struct service *service)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "%s%s", model_key_prefix(&model_kind_service, service->namespace_name, prefix),
               service->name);
    if (service->spec == NULL)
        return 0;
    const struct kube_object_meta *metadata = KUBE_METADATA(core_get(core, buf_text(&key)));
    const unsigned long count =
        strtoul(model_pairs_text(&metadata->annotations, MODEL_ANNOTATION_MAX_REQUESTS), NULL, 10);
    return count <= MODEL_CONCURRENT_REQUESTS_MAX ? (uint32_t)count : 0;
}

void table_entries_of_limit(const struct core *core, const struct service *service,
                            struct buf *frames)
{
    const uint32_t limit = request_limit_of(core, service);
    uint8_t value[4];
    store_be(value, limit, 4);
    for (size_t i = 0; limit > 0 && i < service->spec->ports_count; i++) {
        const struct model_service_port *port = &service->spec->ports[i];
        char number[8], auth[32], key[INGRESS_PROXY_BACKEND_BYTES_MAX];
        const char *const names[] = {number, auth, port->name};
        TEXT_FORMAT(number, "%u", port->port);
        TEXT_FORMAT(auth, "%s" INGRESS_PROXY_AUTH_SUFFIX, number);
        for (size_t j = 0; j < 3 && names[j][0] != '\0' && port->protocol == MODEL_PROTOCOL_TCP;
             j++) {
            (void)ingress_proxy_backend_key(service->namespace_name, service->name, names[j], key);
            ingress_put_frame(frames, INGRESS_LIMIT, bytes_of_string(key),
                              (struct bytes){value, sizeof(value)});
        }
    }
}

void table_entries_of_peers(const struct core *core, const struct seal_cluster *cluster,
                            struct buf *frames)
{
    buf_auto_t value = BUF_INIT;
    uint8_t greeting[INGRESS_GREETING_BYTES];
    /* The port is shared with DNS, and no query starts like this. */
    memset(greeting, 0xff, sizeof(greeting));
    ingress_put_u32(&value, (uint32_t)(cluster->keys_count * sizeof(greeting)));
    for (size_t i = 0; i < cluster->keys_count; i++) {
        seal_text_derive(cluster->keys[(cluster->primary + i) % cluster->keys_count].bytes,
                         "shoal request queues 1",
                         greeting + sizeof(greeting) - SEAL_TEXT_KEY_BYTES);
        buf_append(&value, greeting, sizeof(greeting));
    }
    CORE_MEMBERS_FOREACH (member, core) {
        struct subnet subnet;
        if (member->banned || member->removed || member->superseded ||
            member->status == CORE_MEMBER_LEFT ||
            !subnet_decode(member->record->pod_subnet, &subnet))
            continue;
        ingress_put_u32(&value, load_be32(subnet.network.ip + 12) + 1); /* The pods' gateway. */
        ingress_put_u16(&value, DNS_PORT);
        ingress_put_u8(&value, member->status == CORE_MEMBER_DEAD);
    }
    ingress_put_frame(frames, INGRESS_PEERS, (struct bytes){0}, bytes_of_buf(&value));
}
