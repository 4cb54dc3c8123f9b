#include "src/cli/pods/service_port.h"

#include <string.h>

#include "base/buf.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"

/* Returns the number of the named container port, or 0 if there is none. */
static uint16_t find_named(const json_t *pod, const char *name)
{
    JSON_ARRAY_FOREACH (container, field_at(pod, "spec.containers")) {
        const json_t *port = field_find(json_object_get(container, "ports"), "name", name);
        if (port != NULL)
            return (uint16_t)field_number(port, "containerPort", 0);
    }
    return 0;
}

static int port_not_found(const json_t *service, const json_t *ports, uint16_t port,
                          struct error *error)
{
    buf_auto_t list = BUF_INIT;
    for (size_t i = 0; i < json_array_size(ports); i++)
        buf_printf(&list, "%s%lld", i > 0 ? ", " : "",
                   (long long)field_number(json_array_get(ports, i), "port", 0));
    return error_set(error, ERROR_NOT_FOUND, "service %s has no port %u; it has: %s",
                     field_text(service, "metadata.name"), port, buf_text(&list));
}

int service_port_find(const json_t *service, const json_t *pod, uint16_t port, uint16_t *ret_port,
                      struct error *error)
{
    const json_t *ports = field_at(service, "spec.ports"), *found = NULL;
    for (size_t i = 0; i < json_array_size(ports) && found == NULL; i++)
        if (field_number(json_array_get(ports, i), "port", 0) == port)
            found = json_array_get(ports, i);
    if (found == NULL)
        return port_not_found(service, ports, port, error);
    const json_t *target = json_object_get(found, "targetPort");
    *ret_port = port;
    /* Clients of a headless Service connect directly to the pods, so the port is not translated. */
    if (target == NULL || string_equal(field_text(service, "spec.clusterIP"), "None"))
        return 0;
    *ret_port = json_is_string(target) ? find_named(pod, json_text(target))
                                       : (uint16_t)json_integer_value(target);
    if (*ret_port == 0)
        return error_set(error, ERROR_NOT_FOUND, "pod %s has no port named %s",
                         field_text(pod, "metadata.name"), json_text(target));
    return 0;
}
