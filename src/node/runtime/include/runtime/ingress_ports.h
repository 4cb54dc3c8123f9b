/* Reports which ports of the ingress proxy could not be opened. */
#ifndef SHOAL_RUNTIME_INGRESS_PORTS_H
#define SHOAL_RUNTIME_INGRESS_PORTS_H

#include "runtime/runtime.h"

/* Refers to the last call of `on_ingress_proxy`. `index` is 0 for HTTP and 1 for HTTPS. Always
 * returns false if the shim is of 0.4.0. */
bool runtime_has_ingress_port_failed(const struct runtime *runtime, size_t index);

#endif
