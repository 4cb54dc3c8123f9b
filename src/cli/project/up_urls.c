/* Prints the addresses at which a project is reachable from outside the cluster. */
#include <string.h>

#include "model/encoding/json_field.h"
#include "output/output.h"
#include "output/table.h"
#include "up.h"

/* A certificate authority normally needs a few seconds. */
#define CERTIFICATE_WAIT_MS 60000

/* Returns the scheme, guessed from the container's port. Services that do not speak HTTP mostly use
 * the port that IANA has assigned to them. */
static const char *scheme_of(const struct compose_endpoint *endpoint)
{
    static const uint16_t others[] = {21,   22,   25,   53,   389,  587,  993,  1433,  1883,
                                      3306, 4222, 5432, 5672, 6379, 8883, 9092, 11211, 27017};
    if (endpoint->host != NULL)
        return endpoint->https ? "https" : "http";
    if (endpoint->udp)
        return "udp";
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
        if (endpoint->container_port == others[i])
            return "tcp";
    return endpoint->container_port == 443 || endpoint->container_port == 8443 ? "https" : "http";
}

/* Returns the Service that asks to publish the port, or NULL for a host port. */
static const json_t *find_publisher(const json_t *objects, uint16_t port)
{
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *object = json_array_get(objects, i), *ports = field_at(object, "spec.ports");
        if (strcmp(field_text(object, "spec.type"), "LoadBalancer") != 0)
            continue;
        for (size_t k = 0; k < json_array_size(ports); k++)
            if (field_number(json_array_get(ports, k), "port", 0) == port)
                return object;
    }
    return NULL;
}

/* Fails if another Service has the port. */
static int add_row(struct table *table, const struct compose_service *service,
                   const struct compose_endpoint *endpoint, const json_t *objects,
                   struct error *error)
{
    const json_t *publisher =
        endpoint->host == NULL ? find_publisher(objects, endpoint->port) : NULL;
    const char *address =
        field_text(json_array_get(field_at(publisher, "status.loadBalancer.ingress"), 0), "ip");
    if (publisher != NULL && address[0] == '\0')
        return error_set(error, ERROR_CONFLICT,
                         "service %s runs, but its port %u is in use by another Service; publish "
                         "another port",
                         service->name, endpoint->port);
    table_cell(table, TONE_NONE, "%s", service->name);
    if (endpoint->host != NULL)
        table_cell(table, TONE_BOLD, "%s://%s", scheme_of(endpoint), endpoint->host);
    else
        table_cell(table, TONE_BOLD, "%s://%s:%u", scheme_of(endpoint),
                   publisher != NULL ? address : "NODE", endpoint->port);
    return 0;
}

static void await_certificate(const struct project *project, const json_t *ingress,
                              const char *secret, uint64_t until_ms)
{
    struct error error = ERROR_INIT;
    json_t *found = NULL;
    while (resource_get(project->client, model_kind_info(MODEL_KIND_SECRET),
                        project->namespace_name, secret, &found, &error) < 0 &&
           error.code == ERROR_NOT_FOUND && client_now_ms(project->client) < until_ms) {
        output_progress(project->cli, "waiting for a certificate");
        client_sleep(project->client, PROJECT_POLL_MS);
    }
    output_progress_end(project->cli);
    if (found == NULL && error.code == ERROR_NOT_FOUND) {
        (void)error_set(&error, ERROR_TIMEOUT,
                        "there is no certificate yet. The host name must resolve to the nodes; for "
                        "details, run: shoal describe ingress/%s -n %s",
                        project_name(ingress), project->namespace_name);
        output_warning(project->cli, error.message);
    }
    json_decref(found);
}

static void await_certificates(const struct project *project, const json_t *objects)
{
    uint64_t wait_ms =
        project->timeout_ms < CERTIFICATE_WAIT_MS ? project->timeout_ms : CERTIFICATE_WAIT_MS;
    uint64_t until_ms = client_now_ms(project->client) + wait_ms;
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *object = json_array_get(objects, i), *tls = field_at(object, "spec.tls");
        for (size_t k = 0; k < json_array_size(tls); k++) {
            const char *secret = field_text(json_array_get(tls, k), "secretName");
            if (secret[0] != '\0')
                await_certificate(project, object, secret, until_ms);
        }
    }
}

int up_print_urls(const struct up *up, struct error *error)
{
    struct table table = TABLE_INIT;
    json_t *objects = NULL;
    size_t rows_count = 0;
    int result = project_list(&up->project, &objects, error);
    if (result == 0 && cli_flag(up->arguments, "wait", true))
        await_certificates(&up->project, objects);
    TABLE_COLUMNS(&table, "SERVICE", "URL");
    for (size_t i = 0; i < up->services_count && result == 0; i++) {
        const struct compose_service *service = up->services[i].compose;
        size_t count = up->services[i].stage != UP_SKIPPED ? service->endpoints_count : 0;
        for (size_t k = 0; k < count && result == 0; k++, rows_count++)
            result = add_row(&table, service, &service->endpoints[k], objects, error);
    }
    if (result == 0 && rows_count > 0) {
        cli_print(up->project.cli, "");
        table_print(&table, up->project.cli, true);
    }
    table_fini(&table);
    json_decref(objects);
    return result;
}
