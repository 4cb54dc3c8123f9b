/* Remembers the ports that Services have released, so that another tenant cannot take one at once.
 * The list is part of a Service's versions, so every node learns it. */
#include "store/kept_ports.h"

#include <stdio.h>
#include <string.h>

#include "base/big_endian.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/core/store/objects/entries.h"

#define KEPT_PORT_MS   ((uint64_t)15 * 60000)
#define KEPT_PORTS_MAX 4096
/* Limits the ports kept for one namespace. A tenant could otherwise reserve every port by creating
 * and deleting Services. */
#define KEPT_PORTS_PER_NAMESPACE 32
#define KEPT_PORT_BYTES          15 /* See proto/state.md 3.1. */

void store_keep_ports(struct store *store, store_list_ports *list_ports)
{
    store->list_ports = list_ports;
}

static bool is_still_kept(const struct kept_port *port, wall_ms_t now_wall_ms)
{
    return now_wall_ms < port->released_wall_ms + KEPT_PORT_MS;
}

static bool is_same_port(const struct kept_port *a, const struct kept_port *b)
{
    return a->number == b->number && a->protocol == b->protocol;
}

/* Finds the owner of a released port. Several Services can have requested it at the same time, and
 * the earliest of those had it. */
const struct kept_port *store_kept_port(const struct store *store, wall_ms_t now_wall_ms,
                                        uint8_t protocol, uint16_t number)
{
    const struct kept_port wanted = {.protocol = protocol, .number = number};
    const struct kept_port *ports = store->kept_ports, *last = NULL;
    for (size_t i = 0; i < store->kept_ports_count; i++)
        if (is_same_port(&ports[i], &wanted) && is_still_kept(&ports[i], now_wall_ms) &&
            (last == NULL || ports[i].requested_wall_ms > last->requested_wall_ms))
            last = &ports[i];
    const struct kept_port *owner = last;
    for (size_t i = 0; last != NULL && i < store->kept_ports_count; i++)
        if (is_same_port(&ports[i], &wanted) && is_still_kept(&ports[i], now_wall_ms) &&
            ports[i].released_wall_ms > last->requested_wall_ms &&
            ports[i].requested_wall_ms < owner->requested_wall_ms)
            owner = &ports[i];
    return owner;
}

/* Removes the oldest port of a namespace, or with NULL of all, if there are too many. */
static void limit_kept_ports(struct store *store, const char *namespace_name, size_t count_max)
{
    struct kept_port *ports = store->kept_ports;
    size_t count = 0, oldest = 0;
    for (size_t i = 0; i < store->kept_ports_count; i++)
        if ((namespace_name == NULL || string_equal(ports[i].namespace_name, namespace_name)) &&
            (count++ == 0 || ports[i].released_wall_ms < ports[oldest].released_wall_ms))
            oldest = i;
    if (count > count_max)
        ports[oldest] = ports[--store->kept_ports_count];
}

static void keep_port(struct store *store, const struct kept_port *port)
{
    for (size_t i = 0; i < store->kept_ports_count; i++) {
        struct kept_port *known = &store->kept_ports[i];
        if (!is_same_port(known, port) ||
            !string_equal(known->namespace_name, port->namespace_name))
            continue;
        if (known->released_wall_ms < port->released_wall_ms)
            *known = *port;
        return;
    }
    MEM_GROW(store->kept_ports, store->kept_ports_count, store->kept_ports_capacity);
    store->kept_ports[store->kept_ports_count++] = *port;
    limit_kept_ports(store, port->namespace_name, KEPT_PORTS_PER_NAMESPACE);
    limit_kept_ports(store, NULL, KEPT_PORTS_MAX);
}

static struct kept_port decode_kept_port(const uint8_t data[static KEPT_PORT_BYTES])
{
    return (struct kept_port){.protocol = data[0],
                              .number = (uint16_t)load_be(data + 1, 2),
                              .requested_wall_ms = load_be(data + 3, 6),
                              .released_wall_ms = load_be(data + 9, 6)};
}

void kept_ports_note(struct store *store, const struct version *version, struct bytes ports)
{
    for (size_t at = 0; at + KEPT_PORT_BYTES <= ports.size_bytes; at += KEPT_PORT_BYTES) {
        const char *slash = strchr(version->view.key, '/');
        const struct entry *newest = entry_at(store, index_last(&store->entries_by_version));
        struct kept_port port = decode_kept_port(ports.data + at);
        /* A start or a join loads many old versions, whose long expired ports would fill the table.
         * No clock is available here, so compare with the newest version. That may come from a
         * clock that was ahead, so allow a day rather than KEPT_PORT_MS. */
        if (slash == NULL || port.released_wall_ms + TOMBSTONE_YOUNG_MS <
                                 hlc_wall_ms(newest->head->view.version.hlc))
            return;
        TEXT_FORMAT(port.namespace_name, "%.*s", (int)strcspn(slash + 1, "/"), slash + 1);
        keep_port(store, &port);
    }
}

void kept_ports_stamp(const struct store *store, const struct version *current,
                      struct bytes earlier, struct wire_object *record,
                      uint8_t data[static WIRE_OBJECT_PORTS_BYTES_MAX])
{
    struct kept_port ports[WIRE_OBJECT_PORTS_BYTES_MAX / KEPT_PORT_BYTES];
    const wall_ms_t now_wall_ms = hlc_wall_ms(record->version.hlc);
    size_t count = 0;
    if (store->list_ports != NULL)
        count = store->list_ports(&current->view, record->body, ports);
    for (size_t i = 0; i < count; i++)
        ports[i].released_wall_ms = now_wall_ms;
    for (size_t at = 0;
         at + KEPT_PORT_BYTES <= earlier.size_bytes && count < STORE_RELEASED_PORTS_MAX;
         at += KEPT_PORT_BYTES) {
        ports[count] = decode_kept_port(earlier.data + at);
        count += is_still_kept(&ports[count], now_wall_ms);
    }
    record->ports = (struct bytes){data, count * KEPT_PORT_BYTES};
    for (size_t i = 0; i < count; i++, data += KEPT_PORT_BYTES) {
        data[0] = ports[i].protocol;
        store_be(data + 1, ports[i].number, 2);
        store_be(data + 3, ports[i].requested_wall_ms, 6);
        store_be(data + 9, ports[i].released_wall_ms, 6);
    }
}
