/* Prints the addresses at which a project is reachable from outside the cluster, once they work. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "src/cli/output/output.h"
#include "src/cli/output/table.h"
#include "src/cli/project/report/up_reach.h"
#include "src/cli/project/up.h"

#define CHECK_INTERVAL_MS 500
/* An order that has no problem is awaited longer, because DNS-01 takes more than this. */
#define CERTIFICATE_WAIT_MS 60000
/* How long a ready container may take to open the port of its URL. */
#define LISTEN_MS 60000
/* A port or host that a deleted object had changes hands almost at once. */
#define TAKEN_WAIT_MS 5000
/* A node reports only that it cannot open a port. Its silence means nothing before this long. */
#define REPORT_WAIT_MS 2000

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
    for (size_t i = 0; i < ARRAY_LENGTH(others); i++)
        if (endpoint->container_port == others[i])
            return "tcp";
    return endpoint->container_port == 443 || endpoint->container_port == 8443 ? "https" : "http";
}

static void format_url(const json_t *nodes, const struct compose_endpoint *endpoint,
                       const char *address, struct buf *url)
{
    buf_printf(url, "%s://", scheme_of(endpoint));
    if (endpoint->host != NULL) {
        buf_append_text(url, endpoint->host);
        reach_append_ingress_port(nodes, endpoint->https, url);
        buf_append_text(url, !string_equal(endpoint->path, "/") ? endpoint->path : "");
    } else if (endpoint->address != NULL) {
        buf_printf(url, "%s:%u on %s", endpoint->address, endpoint->port, address);
    } else {
        buf_printf(url, "%s:%u", address, endpoint->port);
    }
}

static const json_t *find_running_pod(const struct up_service *service, const json_t *pods)
{
    JSON_ARRAY_FOREACH (pod, pods) {
        if (model_pod_belongs_to(pod, field_text(service->live, "metadata.uid")) &&
            field_at(pod, "metadata.deletionTimestamp") == NULL &&
            string_equal(field_condition(pod, "Ready"), "True"))
            return pod;
    }
    return NULL;
}

static enum reach_probe probe(const struct up *up, const json_t *pod,
                              const struct compose_endpoint *endpoint)
{
    return up->waits && pod != NULL && string_has_prefix(scheme_of(endpoint), "http")
               ? reach_probe_port(&up->project, pod, endpoint->container_port)
               : REACH_PROBE_UNKNOWN;
}

/* Files often publish ports that are rarely open, such as a debugger's. A closed published port
 * therefore counts only if the service has no other. */
static uint16_t find_closed_port(const struct up *up, const struct up_service *service,
                                 const json_t *pods)
{
    const json_t *pod = find_running_pod(service, pods);
    bool has_open = false;
    uint16_t closed = 0;
    for (size_t i = 0; i < service->compose->endpoints_count; i++) {
        const struct compose_endpoint *endpoint = &service->compose->endpoints[i];
        if ((has_open && endpoint->host == NULL) || probe(up, pod, endpoint) != REACH_PROBE_REFUSED)
            has_open = true;
        else if (endpoint->host != NULL)
            return endpoint->container_port;
        else
            closed = endpoint->container_port;
    }
    return has_open ? 0 : closed;
}

/* Until the port is open, the service's routes keep leading to the port that worked. `shoal status`
 * therefore cannot know of it. */
void up_check_listening(const struct up *up, struct up_service *service, const json_t *pods)
{
    const uint16_t port = find_closed_port(up, service, pods);
    if (port == 0)
        return;
    const uint64_t waited_ms = client_now_ms(up->project.client) - service->ready_since_ms;
    service->health = waited_ms >= LISTEN_MS ? UP_GAVE_UP : UP_PROGRESSING;
    buf_printf(&service->state, "nothing listens on port %u of the container", port);
    buf_append_text(&service->hint, "Check the port and that the server listens on 0.0.0.0, or add "
                                    "a healthcheck if it starts slowly.");
}

/* The result of checking all endpoints once. */
struct survey {
    struct table table; /* The URLs that have no known problem. */
    size_t rows_count;
    struct buf closed;    /* A warning about the ports that are closed; may be empty. */
    struct buf unchecked; /* Those of the URLs at which no response was seen; may be empty. */
    struct buf tips;      /* Lines about the URLs that work only on a node; may be empty. */
    struct buf problem;   /* Of the endpoint that deserves the least patience; empty if all work. */
    enum reach_state state;
};

static void survey_fini(struct survey *survey)
{
    table_fini(&survey->table);
    buf_fini(&survey->closed);
    buf_fini(&survey->unchecked);
    buf_fini(&survey->tips);
    buf_fini(&survey->problem);
}

static void check_endpoint(const struct up *up, const struct reach_view *view,
                           const struct up_service *service,
                           const struct compose_endpoint *endpoint, struct reach *reach)
{
    const json_t *pod = find_running_pod(service, view->pods);
    const char *node_field = endpoint->address != NULL ? "spec.nodeName" : "status.hostIP";
    *reach = (struct reach){.address = pod != NULL ? field_text(pod, node_field) : "NODE"};
    if (endpoint->host == NULL)
        reach_check_port(view, service->compose->workload, endpoint, reach);
    else if (up->waits)
        reach_check_ingress(view, endpoint, reach);
    if (reach->state == REACH_OK)
        reach->probe = probe(up, pod, endpoint);
    if (reach->probe == REACH_PROBE_REFUSED) {
        reach->state = REACH_REFUSED;
        buf_printf(&reach->problem, "nothing listens on port %u of the container",
                   endpoint->container_port);
    }
}

static void describe_failure(const struct up_service *service,
                             const struct compose_endpoint *endpoint, const struct reach *reach,
                             struct buf *text)
{
    if (endpoint->host != NULL)
        output_plain(text, endpoint->host);
    else
        buf_printf(text, "port %u", endpoint->port);
    buf_append_text(text, " does not reach service ");
    output_plain(text, service->compose->name);
    buf_append_text(text, ": ");
    output_plain(text, buf_text(&reach->problem));
}

/* A node's loopback address is not that of the client. */
static void add_tip(const struct up *up, const struct up_service *service,
                    const struct compose_endpoint *endpoint, struct buf *tips)
{
    buf_printf(tips, "To open port %u here, run: shoal port-forward ", endpoint->port);
    up_append_operand(up, service, tips);
    buf_printf(tips, " %u:%u\n", endpoint->port, endpoint->container_port);
}

/* A service with several model names has a route for each, at one URL. */
static bool repeats_url(const struct compose_service *service, size_t index)
{
    const struct compose_endpoint *endpoint = &service->endpoints[index];
    for (size_t i = 0; i < index && endpoint->host != NULL; i++)
        if (service->endpoints[i].host != NULL &&
            string_equal(service->endpoints[i].host, endpoint->host) &&
            string_equal(service->endpoints[i].path, endpoint->path))
            return true;
    return false;
}

static void survey_service(const struct up *up, const struct reach_view *view,
                           const struct up_service *service, struct survey *survey)
{
    for (size_t i = 0; i < service->compose->endpoints_count; i++) {
        const struct compose_endpoint *endpoint = &service->compose->endpoints[i];
        buf_auto_t url = BUF_INIT;
        struct reach reach;
        check_endpoint(up, view, service, endpoint, &reach);
        if (reach.state == REACH_OK && repeats_url(service->compose, i))
            continue;
        if (reach.state == REACH_OK) {
            const bool is_local = reach_is_on_localhost(view->nodes, endpoint, &survey->tips);
            if (is_local)
                buf_printf(&url, "%s://localhost:%u", scheme_of(endpoint), endpoint->port);
            else
                format_url(view->nodes, endpoint, reach.address, &url);
            table_cell(&survey->table, TONE_NONE, "%s", service->compose->name);
            table_cell(&survey->table, TONE_BOLD, "%s", buf_text(&url));
            survey->rows_count++;
            if (reach.probe != REACH_PROBE_RESPONDS)
                buf_printf(&survey->unchecked, "%s%s", survey->unchecked.size_bytes > 0 ? ", " : "",
                           buf_text(&url));
            if (endpoint->address != NULL && !endpoint->udp && !is_local &&
                !cli_target_is_local(up->project.cli))
                add_tip(up, service, endpoint, &survey->tips);
        } else if (reach.state == REACH_REFUSED && endpoint->host == NULL) {
            buf_append_text(&survey->closed, survey->closed.size_bytes > 0 ? "; " : "");
            describe_failure(service, endpoint, &reach, &survey->closed);
        } else if (survey->state == REACH_OK || reach.state < survey->state) {
            buf_clear(&survey->problem);
            describe_failure(service, endpoint, &reach, &survey->problem);
            survey->state = reach.state;
        }
        buf_fini(&reach.problem);
    }
}

/* A service that is scaled to zero, or is about to exit, is meant to be unreachable. */
static bool has_urls(const struct up_service *service)
{
    return service->stage != UP_SKIPPED && !service->gives_exit_code &&
           service->compose->endpoints_count > 0 &&
           field_number(service->compose->workload, "spec.replicas", 1) > 0;
}

static int take_survey(const struct up *up, struct survey *ret_survey, struct error *error)
{
    const struct project *project = &up->project;
    struct error ignored = ERROR_INIT;
    struct reach_view view = {.project = project, .objects = json_array()};
    *ret_survey = (struct survey){.table = TABLE_INIT};
    TABLE_COLUMNS(&ret_survey->table, "SERVICE", "URL");
    bool has_failed =
        project_list_kind(project, model_kind_info(MODEL_KIND_SERVICE), view.objects, error) < 0 ||
        resource_list(project->client, model_kind_info(MODEL_KIND_INGRESS), project->namespace_name,
                      &view.ingresses, error) < 0 ||
        project_list_pods(project, &view.pods, error) < 0;
    if (!has_failed)
        (void)resource_list(project->client, model_kind_info(MODEL_KIND_NODE), NULL, &view.nodes,
                            &ignored);
    for (size_t i = 0; i < up->services_count && !has_failed; i++)
        if (has_urls(&up->services[i]))
            survey_service(up, &view, &up->services[i], ret_survey);
    json_decref(view.objects);
    json_decref(view.ingresses);
    json_decref(view.pods);
    json_decref(view.nodes);
    return has_failed ? -1 : 0;
}

/* Repeats the survey until all URLs work, or waiting longer is pointless. */
static int await_urls(const struct up *up, struct survey *ret_survey, struct error *error)
{
    const struct project *project = &up->project;
    struct project_wait wait = {.printed = BUF_INIT};
    const uint64_t age_ms = client_now_ms(project->client) - up->published_ms;
    if (up->waits && up->published_ms != 0 && age_ms < REPORT_WAIT_MS)
        client_sleep(project->client, (uint32_t)(REPORT_WAIT_MS - age_ms));
    uint64_t start_ms = client_now_ms(project->client);
    int result = 0;
    while ((result = take_survey(up, ret_survey, error)) == 0 && ret_survey->state != REACH_OK) {
        uint64_t waited_ms = client_now_ms(project->client) - start_ms;
        if (waited_ms >= project->timeout_ms ||
            (ret_survey->state != REACH_ORDERING &&
             waited_ms >= (ret_survey->state == REACH_TAKEN ? TAKEN_WAIT_MS : CERTIFICATE_WAIT_MS)))
            break;
        project_wait_for(project, &wait, "the URLs", buf_text(&ret_survey->problem));
        survey_fini(ret_survey);
        client_sleep(project->client, CHECK_INTERVAL_MS);
    }
    project_wait_end(project, &wait);
    return result;
}

bool up_has_urls(const struct up *up)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (has_urls(&up->services[i]))
            return true;
    return false;
}

int up_print_urls(const struct up *up, struct error *error)
{
    struct survey survey;
    int result = await_urls(up, &survey, error);
    if (result == 0 && survey.closed.size_bytes > 0)
        output_warning(up->project.cli, buf_text(&survey.closed));
    if (result == 0 && survey.rows_count > 0) {
        cli_print(up->project.cli, "");
        table_print(&survey.table, up->project.cli, true);
        fputs(buf_text(&survey.tips), up->project.cli->io.out);
    }
    if (result == 0 && survey.unchecked.size_bytes > 0)
        project_print_unchecked(&up->project,
                                cli_keep(up->project.cli, "whether a server responds at %s",
                                         buf_text(&survey.unchecked)));
    if (result == 0 && survey.state != REACH_OK)
        result = error_set(error, ERROR_UNAVAILABLE, "%s%s", buf_text(&survey.problem),
                           survey.state == REACH_UNCERTIFIED
                               ? "; without DNS-01, the name must resolve to the nodes, and their "
                                 "port 80 must be open; for plain HTTP, set `tls: false`"
                               : "");
    survey_fini(&survey);
    return result;
}
