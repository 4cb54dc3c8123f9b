/* The owners of this node's ports (docs/adr/0273). No I/O. */
#ifndef SHOAL_NETWORK_PORT_TABLE_OWNERSHIP_EXPIRY_H
#define SHOAL_NETWORK_PORT_TABLE_OWNERSHIP_EXPIRY_H

#include "network/ports.h"

/* How long an owner keeps a port that it no longer uses. A pod's namespace also keeps it for as
 * long as one of its workloads declares it. */
#define PORT_KEPT_MS     (15 * 60000)
#define PORT_POD_KEPT_MS 30000
/* Until it is this old, a UDP socket on an ephemeral port is taken for a client's. */
#define PORT_CLIENT_MS 60000

#define PORT_OWNERS_MAX   16384 /* Of each kind. */
#define PORT_CONFINED_MAX 2048  /* For the pods of one confined namespace. */
/* Beyond this many idle ports, each new port of a namespace's Services replaces one. */
#define PORT_IDLE_MAX 32

enum port_kind { PORT_HOST, PORT_SERVICE, PORT_POD, PORT_SHOAL, PORT_KINDS_COUNT };

struct port_owner {
    enum port_kind kind;
    uint32_t ip; /* In host byte order. 0 is every address, but for a Service no loopback one. */
    uint16_t port;
    uint8_t protocol;
    bool is_confined; /* No administrator has asked for the port. */
    char namespace_name[PODNET_NAMESPACE_BYTES];
    /* Set by the table. */
    bool is_active, is_lasting;
    uint64_t taken_ms, used_ms;
};

/* Zeroed when empty. `owners` is sorted by port, and no two of them conflict. */
struct port_table {
    struct port_owner *owners;
    size_t count, capacity, counts[PORT_KINDS_COUNT];
    bool is_unsaved;
};

/* Returns NULL if `wanted` may have its port. Otherwise returns the start of a sentence that "port
 * 80" completes, which is a literal and names no namespace. O(log n). */
const char *port_table_obstacle(const struct port_table *table, const struct port_owner *wanted);
/* The same, but without an obstacle, `wanted` becomes active and its competitors are removed. */
const char *port_table_take(struct port_table *table, const struct port_owner *wanted,
                            uint64_t now_ms);
bool port_table_has_tcp(const struct port_table *table, enum port_kind kind, uint16_t port);
/* Returns the Service or the part of Shoal that owns a port, or NULL. */
const struct port_owner *port_table_find_shared(const struct port_table *table, uint8_t protocol,
                                                uint16_t port);
/* Makes every owner idle. Those that still use their ports must take them again. */
void port_table_idle(struct port_table *table);
/* Removes the idle owners whose time is up. `declared` may be NULL. */
void port_table_expire(struct port_table *table, const struct podnet_declared *declared,
                       uint64_t now_ms);
/* Replaces `name` by the next namespace whose pods have an idle port, or by "" after the last. */
void port_table_next_idle(const struct port_table *table, char name[static PODNET_NAMESPACE_BYTES]);
/* Returns the number of ports that the namespace's pods own. O(n). */
size_t port_table_count_of(const struct port_table *table, const char *namespace_name);

/* Appends the contents of PODNET_PUBLISHED_PORTS_FILE. */
void port_table_list_published(const struct port_table *table, struct buf *text);
void port_table_save(struct port_table *table, struct buf *text);
/* Adds saved owners as idle since `now_ms`. Skips lines that are invalid. */
void port_table_load(struct port_table *table, const char *text, uint64_t now_ms);

#endif
