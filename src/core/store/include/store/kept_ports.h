/* The ports of recently deleted Services, which their tombstones list (docs/adr/0295). */
#ifndef SHOAL_STORE_KEPT_PORTS_H
#define SHOAL_STORE_KEPT_PORTS_H

#include "store/objects.h"

#define STORE_PORT_BYTES 3 /* See proto/state.md 3.1. */

/* Writes the `ports` for the tombstone of an object, and returns their size in bytes. */
typedef size_t store_list_ports(const struct store_object *object,
                                uint8_t ports[static WIRE_OBJECT_PORTS_BYTES_MAX]);
/* Without this call, the tombstones that this node writes list no ports. */
void store_keep_ports(struct store *store, store_list_ports *list_ports);
/* Returns the namespace that keeps the port, or NULL. O(kept ports). */
const char *store_port_owner(const struct store *store, wall_ms_t now_wall_ms, uint8_t protocol,
                             uint16_t number);

#endif
