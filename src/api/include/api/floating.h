/* Floating addresses, as clients of the API see them. */
#ifndef SHOAL_API_FLOATING_H
#define SHOAL_API_FLOATING_H

struct api;

/* Tells the API that a floating address, its holder or its problem has changed, so that watches
 * report the objects that show it. `ingress_changed` means that the Ingresses have other addresses.
 */
void api_floating_changed(struct api *api, bool ingress_changed);

#endif
