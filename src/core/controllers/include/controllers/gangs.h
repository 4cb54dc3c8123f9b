/* Lets the ranks of a gang wait for each other's downloads. See `core_gang_wait` (shoal/gangs.h).
 */
#ifndef SHOAL_CONTROLLERS_GANGS_H
#define SHOAL_CONTROLLERS_GANGS_H

#include "controllers/control.h"

const char *control_gang_wait(const struct store *store, const uint8_t pod_uid[static 16]);

#endif
