/* The ports that Services have recently released, which their versions list (docs/adr/0299). */
#ifndef SHOAL_STORE_KEPT_PORTS_H
#define SHOAL_STORE_KEPT_PORTS_H

#include "store/objects.h"

#define STORE_RELEASED_PORTS_MAX 32

struct kept_port {
    uint8_t protocol;
    uint16_t number;
    wall_ms_t requested_wall_ms;
    /* Set by the store. */
    wall_ms_t released_wall_ms;
    char namespace_name[64];
};

/* Lists the ports that an object releases if its body becomes `next`, and returns their count. */
typedef size_t store_list_ports(const struct store_object *object, struct bytes next,
                                struct kept_port ports[static STORE_RELEASED_PORTS_MAX]);
/* Sets the function that finds the ports that a write releases. Without this call, the versions
 * that this node writes list no newly released ports. */
void store_keep_ports(struct store *store, store_list_ports *list_ports);
/* Returns the release by the port's last owner, or NULL if there is none in the last 15 minutes.
 * O(kept ports). */
const struct kept_port *store_kept_port(const struct store *store, wall_ms_t now_wall_ms,
                                        uint8_t protocol, uint16_t number);

#endif
