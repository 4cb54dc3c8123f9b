#include "store/kept_ports.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/core/store/objects/entries.h"

#define KEPT_PORT_MS   ((uint64_t)15 * 60000)
#define KEPT_PORTS_MAX 4096
/* Otherwise a tenant could reserve every port by creating and deleting Services. */
#define KEPT_PORTS_PER_NAMESPACE 32

struct kept_port {
    wall_ms_t until_wall_ms;
    uint16_t number;
    uint8_t protocol;
    char namespace_name[64];
};

void store_keep_ports(struct store *store, store_list_ports *list_ports)
{
    store->list_ports = list_ports;
}

static struct kept_port *find_kept_port(const struct store *store, uint8_t protocol,
                                        uint16_t number)
{
    for (size_t i = 0; i < store->kept_ports_count; i++)
        if (store->kept_ports[i].number == number && store->kept_ports[i].protocol == protocol)
            return &store->kept_ports[i];
    return NULL;
}

const char *store_port_owner(const struct store *store, wall_ms_t now_wall_ms, uint8_t protocol,
                             uint16_t number)
{
    const struct kept_port *port = find_kept_port(store, protocol, number);
    return port != NULL && now_wall_ms < port->until_wall_ms ? port->namespace_name : NULL;
}

/* Removes the oldest port of a namespace, or with NULL of all, if there are too many. */
static void limit_kept_ports(struct store *store, const char *namespace_name, size_t count_max)
{
    struct kept_port *ports = store->kept_ports;
    size_t count = 0, oldest = 0;
    for (size_t i = 0; i < store->kept_ports_count; i++)
        if ((namespace_name == NULL || string_equal(ports[i].namespace_name, namespace_name)) &&
            (count++ == 0 || ports[i].until_wall_ms < ports[oldest].until_wall_ms))
            oldest = i;
    if (count > count_max)
        ports[oldest] = ports[--store->kept_ports_count];
}

void kept_ports_note(struct store *store, const struct store_object *tombstone, struct bytes ports)
{
    struct kept_port port = {.until_wall_ms = hlc_wall_ms(tombstone->version.hlc) + KEPT_PORT_MS};
    const char *slash = strchr(tombstone->key, '/');
    const struct entry *newest = entry_at(store, index_last(&store->entries_by_version));
    /* A start or a join brings many old tombstones. The margin is for a clock that was ahead. */
    if (slash == NULL ||
        port.until_wall_ms + TOMBSTONE_YOUNG_MS < hlc_wall_ms(newest->head->view.version.hlc))
        return;
    TEXT_FORMAT(port.namespace_name, "%.*s", (int)strcspn(slash + 1, "/"), slash + 1);
    for (size_t at = 0; at + STORE_PORT_BYTES <= ports.size_bytes; at += STORE_PORT_BYTES) {
        port.protocol = ports.data[at];
        port.number = (uint16_t)(ports.data[at + 1] << 8 | ports.data[at + 2]);
        struct kept_port *known = find_kept_port(store, port.protocol, port.number);
        if (known == NULL) {
            MEM_GROW(store->kept_ports, store->kept_ports_count, store->kept_ports_capacity);
            store->kept_ports[store->kept_ports_count++] = port;
        } else if (known->until_wall_ms < port.until_wall_ms) {
            *known = port;
        }
        limit_kept_ports(store, port.namespace_name, KEPT_PORTS_PER_NAMESPACE);
        limit_kept_ports(store, NULL, KEPT_PORTS_MAX);
    }
}
