/* Serves GET /shoal/v1/problems[?namespace=NAME]. */
#include "base/bytes.h"
#include "model/encoding/json_writer.h"
#include "model/validation/name.h"
#include "src/api/admin/admin.h"
#include "src/api/auth/authorize.h"
#include "src/api/problems/problems.h"

struct problems_response {
    struct api_request *request;
    struct problem_scan *scan;
    size_t next, written_count;
    struct buf text;
};

static void response_fini(void *state)
{
    struct problems_response *response = state;
    problem_scan_free(response->scan);
    buf_fini(&response->text);
}

static bool may_see(struct api_request *request, const struct problem *problem)
{
    return access_may_list(request, problem->reveals[0], problem->namespace_name) &&
           access_may_list(request, problem->reveals[1], problem->namespace_name) &&
           (!problem->reveals_credential ||
            credentials_may_manage(&request->user, problem->namespace_name));
}

/* Returns the key of the problem's cause, or NULL if it has none that the user may see. */
static const char *visible_cause(struct api_request *request, const struct problem_list *list,
                                 const struct problem *problem)
{
    const json_t *index = json_object_get(list->indexes, problem->cause);
    if (problem->cause[0] == '\0')
        return NULL;
    /* The scan of one namespace does not list the nodes that are down. */
    const bool is_visible = index != NULL
                                ? may_see(request, &list->items[json_integer_value(index)])
                                : access_may_list(request, &model_kind_node, "");
    return is_visible ? problem->cause : NULL;
}

static void write_problem(const struct problem *problem, const char *cause, struct buf *text)
{
    buf_auto_t summary = BUF_INIT;
    json_t *object = problem->kind != NULL ? json_pack("{s:s, s:s}", "kind", problem->kind->name,
                                                       "name", problem->name)
                                           : NULL;
    problem_summarize(problem, &summary);
    json_auto_t *json = json_pack(
        "{s:s, s:s, s:s, s:s, s:o*, s:s, s:s, s:s*, s:O}", "key", problem->key, "severity",
        problem_severity_name(problem->severity), "reason", problem->reason, "namespace",
        problem->namespace_name, "object", object, "summary", buf_text(&summary), "hint",
        problem_hint(problem), "causedBy", cause, "details", problem->details);
    if (problem->is_routine)
        json_object_set_new(json, "routine", json_true());
    model_json_write(json, text);
}

static bool pump(void *state)
{
    struct problems_response *response = state;
    struct api_request *request = response->request;
    const struct problem_list *list = problem_scan_continue(response->scan);
    while (list != NULL && response->next < list->count) {
        const struct problem *problem = &list->items[response->next++];
        if (may_see(request, problem)) {
            buf_append_text(&response->text, response->written_count++ > 0 ? "," : "");
            write_problem(problem, visible_cause(request, list, problem), &response->text);
        }
        if (!work_has_budget(request->api))
            break;
    }
    if (list == NULL || response->next < list->count)
        return true;
    buf_append_text(&response->text, "]}\n");
    respond(request, 200, "application/json", bytes_of_buf(&response->text));
    return false;
}

void problems_handle(struct api_request *request)
{
    const char *namespace_name = request_query(request, "namespace");
    if (namespace_name == NULL || namespace_name[0] == '\0') {
        namespace_name = request->user.namespace_name;
    } else if (!model_is_namespace_name(namespace_name)) {
        respond_failure(request, 400, "BadRequest", NULL, "the namespace name is invalid");
        return;
    }
    struct problems_response *response = request_suspend(
        request, sizeof(*response), (struct pending){.release = response_fini, .produce = pump});
    *response = (struct problems_response){
        .request = request, .scan = problem_scan_new(request->api, namespace_name, &request->user)};
    buf_append_text(&response->text, "{\"kind\":\"ProblemList\",\"node\":");
    model_json_write_string(bytes_of_string(request->api->host.node_name), &response->text);
    buf_printf(&response->text, ",\"namespace\":\"%s\",\"items\":[", namespace_name);
    request_produce(request);
}
