#include "src/node/network/ports/port_table_ownership_expiry.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bisect.h"
#include "base/memory.h"
#include "base/text.h"

#define EPHEMERAL_PORT_MIN 32768

static size_t first_owner_at(const struct port_table *table, uint16_t port)
{
    size_t at;
    BISECT(at, table->count, table->owners[at].port < port);
    return at;
}

static bool owner_covers(const struct port_owner *owner, uint32_t ip)
{
    return owner->ip == ip ||
           (owner->ip == 0 && (owner->kind != PORT_SERVICE || ip >> 24 != IN_LOOPBACKNET));
}

static bool are_competitors(const struct port_owner *a, const struct port_owner *b)
{
    return a->protocol == b->protocol && (owner_covers(a, b->ip) || owner_covers(b, a->ip)) &&
           !string_equal(a->namespace_name, b->namespace_name);
}

static bool outranks(const struct port_owner *wanted, const struct port_owner *owner)
{
    if (wanted->kind == PORT_HOST || wanted->kind == PORT_SHOAL)
        return true;
    return !wanted->is_confined && (!owner->is_active || owner->kind == PORT_SERVICE);
}

static bool is_same_owner(const struct port_owner *a, const struct port_owner *b)
{
    return a->kind == b->kind && a->protocol == b->protocol && a->ip == b->ip &&
           string_equal(a->namespace_name, b->namespace_name);
}

const char *port_table_obstacle(const struct port_table *table, const struct port_owner *wanted)
{
    static const char *const obstacles[PORT_KINDS_COUNT] = {
        [PORT_HOST] = "a process on this node uses",
        [PORT_SERVICE] = "a Service of another namespace owns",
        [PORT_POD] = "a workload of another namespace owns",
        [PORT_SHOAL] = "Shoal uses"};
    bool fits = wanted->kind != PORT_POD || table->counts[PORT_POD] < PORT_OWNERS_MAX;
    for (size_t i = first_owner_at(table, wanted->port);
         i < table->count && table->owners[i].port == wanted->port; i++) {
        const struct port_owner *owner = &table->owners[i];
        fits |= is_same_owner(wanted, owner);
        if (are_competitors(wanted, owner) && !outranks(wanted, owner))
            return owner->kind == PORT_HOST && !owner->is_active
                       ? "in the last 15 minutes, a process on this node used"
                       : obstacles[owner->kind];
    }
    return fits ? NULL : "this node has too many host ports to add";
}

static void uncount_owner(struct port_table *table, const struct port_owner *owner)
{
    table->counts[owner->kind]--;
    table->is_unsaved |= owner->is_lasting;
}

static void remove_port_owner(struct port_table *table, size_t at)
{
    struct port_owner *owner = &table->owners[at];
    uncount_owner(table, owner);
    memmove(owner, owner + 1, (--table->count - at) * sizeof(*owner));
}

/* Releases the least recently used port if a namespace has more than PORT_IDLE_MAX ports reserved
 * for inactive Services. Otherwise a tenant could reserve every port by creating and deleting
 * Services. */
static void limit_idle_ports(struct port_table *table, const char *namespace_name)
{
    size_t count = 0, oldest = 0;
    for (size_t i = 0; i < table->count; i++) {
        const struct port_owner *owner = &table->owners[i];
        if (!owner->is_active && owner->kind == PORT_SERVICE &&
            string_equal(owner->namespace_name, namespace_name) &&
            (count++ == 0 || owner->used_ms < table->owners[oldest].used_ms))
            oldest = i;
    }
    if (count > PORT_IDLE_MAX)
        remove_port_owner(table, oldest);
}

static void renew_owner(struct port_table *table, struct port_owner *owner, uint64_t now_ms)
{
    owner->is_active = true;
    owner->used_ms = now_ms;
    if (!owner->is_lasting &&
        (owner->kind != PORT_HOST || owner->protocol != IPPROTO_UDP ||
         owner->port < EPHEMERAL_PORT_MIN || now_ms - owner->taken_ms >= PORT_CLIENT_MS))
        owner->is_lasting = table->is_unsaved = true;
}

const char *port_table_take(struct port_table *table, const struct port_owner *wanted,
                            uint64_t now_ms)
{
    const char *obstacle = port_table_obstacle(table, wanted);
    size_t at = first_owner_at(table, wanted->port);
    if (obstacle != NULL)
        return obstacle;
    while (at < table->count && table->owners[at].port == wanted->port) {
        struct port_owner *owner = &table->owners[at];
        if (is_same_owner(wanted, owner)) {
            renew_owner(table, owner, now_ms);
            return NULL;
        }
        if (are_competitors(wanted, owner))
            remove_port_owner(table, at);
        else
            at++;
    }
    if (table->counts[wanted->kind] >= PORT_OWNERS_MAX)
        return NULL;
    MEM_GROW(table->owners, table->count, table->capacity);
    memmove(&table->owners[at + 1], &table->owners[at], (table->count++ - at) * sizeof(*wanted));
    table->counts[wanted->kind]++;
    table->owners[at] = *wanted;
    table->owners[at].taken_ms = now_ms;
    renew_owner(table, &table->owners[at], now_ms);
    if (wanted->kind == PORT_SERVICE)
        limit_idle_ports(table, wanted->namespace_name);
    return NULL;
}

bool port_table_has_tcp(const struct port_table *table, enum port_kind kind, uint16_t port)
{
    for (size_t i = first_owner_at(table, port); i < table->count && table->owners[i].port == port;
         i++)
        if (table->owners[i].kind == kind && table->owners[i].protocol == IPPROTO_TCP)
            return true;
    return false;
}

const struct port_owner *port_table_find_shared(const struct port_table *table, uint8_t protocol,
                                                uint16_t port)
{
    for (size_t i = first_owner_at(table, port); i < table->count && table->owners[i].port == port;
         i++) {
        const struct port_owner *owner = &table->owners[i];
        if (owner->protocol == protocol &&
            (owner->kind == PORT_SERVICE || owner->kind == PORT_SHOAL))
            return owner;
    }
    return NULL;
}

void port_table_idle(struct port_table *table)
{
    for (size_t i = 0; i < table->count; i++)
        table->owners[i].is_active = false;
}

static bool keeps_port(const struct port_owner *owner, const struct podnet_declared *declared,
                       uint64_t now_ms)
{
    if (owner->is_active || !owner->is_lasting)
        return owner->is_active;
    if (now_ms - owner->used_ms < (owner->kind == PORT_POD ? PORT_POD_KEPT_MS : PORT_KEPT_MS))
        return true;
    return owner->kind == PORT_POD &&
           (declared == NULL || !string_equal(declared->namespace_name, owner->namespace_name) ||
            (declared->ports[owner->port / 8] >> owner->port % 8 & 1) != 0);
}

void port_table_expire(struct port_table *table, const struct podnet_declared *declared,
                       uint64_t now_ms)
{
    size_t kept = 0;
    for (size_t i = 0; i < table->count; i++)
        if (keeps_port(&table->owners[i], declared, now_ms))
            table->owners[kept++] = table->owners[i];
        else
            uncount_owner(table, &table->owners[i]);
    table->count = kept;
}

void port_table_next_idle(const struct port_table *table, char name[static PODNET_NAMESPACE_BYTES])
{
    const char *next = NULL;
    for (size_t i = 0; i < table->count; i++) {
        const struct port_owner *owner = &table->owners[i];
        if (owner->kind == PORT_POD && !owner->is_active &&
            strcmp(owner->namespace_name, name) > 0 &&
            (next == NULL || strcmp(owner->namespace_name, next) < 0))
            next = owner->namespace_name;
    }
    snprintf(name, PODNET_NAMESPACE_BYTES, "%s", next != NULL ? next : "");
}

size_t port_table_count_of(const struct port_table *table, const char *namespace_name)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++)
        count += table->owners[i].kind == PORT_POD &&
                 string_equal(table->owners[i].namespace_name, namespace_name);
    return count;
}

void port_table_list_published(const struct port_table *table, struct buf *text)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct port_owner *owner = &table->owners[i];
        if (owner->is_active && (owner->kind == PORT_SERVICE || owner->kind == PORT_POD))
            buf_printf(text, "%u %u %u\n", owner->protocol, owner->ip, owner->port);
    }
}

/* ---- Lines of "KIND PROTOCOL IP PORT NAMESPACE" */

void port_table_save(struct port_table *table, struct buf *text)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct port_owner *owner = &table->owners[i];
        if (owner->is_lasting)
            buf_printf(text, "%u %u %u %u %s\n", (unsigned)owner->kind, owner->protocol, owner->ip,
                       owner->port, owner->namespace_name);
    }
    table->is_unsaved = false;
}

void port_table_load(struct port_table *table, const char *text, uint64_t now_ms)
{
    for (const char *end; (end = strchr(text, '\n')) != NULL; text = end + 1) {
        char *at;
        const unsigned long kind = strtoul(text, &at, 10);
        struct port_owner owner = {.is_lasting = true};
        owner.protocol = (uint8_t)strtoul(at, &at, 10);
        owner.ip = (uint32_t)strtoul(at, &at, 10);
        owner.port = (uint16_t)strtoul(at, &at, 10);
        if (kind >= PORT_KINDS_COUNT || owner.port == 0 || at >= end ||
            end - at > PODNET_NAMESPACE_BYTES)
            continue;
        owner.kind = (enum port_kind)kind;
        memcpy(owner.namespace_name, at + 1, (size_t)(end - at - 1));
        (void)port_table_take(table, &owner, now_ms);
    }
    port_table_idle(table);
}
