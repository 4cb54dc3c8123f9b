/* The object fuzzer. It sends objects of all kinds to the API of a one-node cluster, lets the
 * controllers run, and builds what an agent would build from the result (objects_node.c). Checks
 * that only a webhook causes a 500, that stored objects can be read, and that the core's invariants
 * hold.
 *
 * The input is a YAML or JSON stream of steps, so any manifest is a valid input. A step is an
 * object to create or replace, unless its key "fuzz" names another entry of the table `actions`.
 * objects_mutate.c mutates the steps with the help of the schema. */
#include "tests/fuzz/objects.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/gateway.h"
#include "model/encoding/json_field.h"

int LLVMFuzzerInitialize(int *argument_count, char ***arguments);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

#define URL_BYTES_MAX   1024
#define TURNS_MAX       50 /* Milliseconds to wait for a response. */
#define WAIT_SLICES     6  /* The clock jumps, because stepping through minutes would be slow. */
#define WAIT_S_MAX      (400 * 86400)
#define JSON_TYPE       "Content-Type: application/json\r\n"
#define PATCH_TYPE(how) "Content-Type: application/" how "\r\n"
#define AS_TABLE        "Accept: application/json;as=Table;v=v1;g=meta.k8s.io\r\n"

uint64_t stage_counts[STAGES_COUNT];
static uint64_t accepted_counts[MODEL_KINDS_COUNT];
static bool verbose;
static struct rig rig;

json_t *steps_parse(const uint8_t *data, size_t size_bytes)
{
    struct model_documents documents;
    struct error error = ERROR_INIT;
    int result = model_documents_parse(data, size_bytes, &MODEL_LIMITS_DEFAULT, &documents, &error);
    json_t *steps = json_array();
    if (result < 0)
        return steps;
    for (size_t i = 0; i < documents.count && i < STEPS_MAX; i++)
        if (json_is_object(documents.items[i].json)) /* A deep copy has no YAML aliases. */
            json_array_append_new(steps, json_deep_copy(documents.items[i].json));
    model_documents_fini(&documents);
    return steps;
}

const struct model_kind_info *step_kind(const json_t *step)
{
    static struct model_kind_info widget; /* The corpus has its definition. */
    if (string_equal(field_text(step, "kind"), "Widget")) {
        widget = model_kind_custom;
        widget.group = "example.com";
        widget.api_version = "example.com/v1";
        widget.name = "Widget";
        widget.plural = "widgets";
        return &widget;
    }
    for (int kind = 0; kind < MODEL_GATEWAY_KINDS_COUNT; kind++)
        if (string_equal(model_gateway_kinds[kind].info.name, field_text(step, "kind")))
            return &model_gateway_kinds[kind].info;
    for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++)
        if (string_equal(model_kind_info((enum model_kind)kind)->name, field_text(step, "kind")))
            return model_kind_info((enum model_kind)kind);
    return NULL;
}

/* ---- Requests */

/* Returns the status, or 0 if there was no response in time. `body` may be NULL. */
static int request(const char *method, const char *url, const char *headers, const json_t *body)
{
    struct rig_connection connection;
    struct buf text = BUF_INIT;
    char *json = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
    buf_printf(&text, "%s %s HTTP/1.1\r\nHost: x\r\n%sContent-Length: %zu\r\n\r\n", method, url,
               headers, json != NULL ? strlen(json) : 0);
    buf_append_text(&text, json != NULL ? json : "");
    rig_connect(&rig, &connection);
    rig_put(&connection, text.data, text.size_bytes);
    for (int i = 0; i < TURNS_MAX && connection.output.size_bytes == 0; i++)
        rig_turn(&rig, 1);
    const char *response = buf_text(&connection.output);
    int status = response[0] != '\0' ? (int)strtol(response + strlen("HTTP/1.1 "), NULL, 10) : 0;
    if (verbose || status == 500)
        fprintf(stderr, "%s %s: %d %.1000s\n", method, url, status,
                status >= 400 ? strstr(response, "\r\n\r\n") + 4 : "");
    ASSERT(status != 500 || strstr(response, "webhook") != NULL);
    rig_hang_up(&connection);
    buf_fini(&text);
    free(json);
    return status;
}

/* Returns `text` if it is a safe URL segment, and `fallback` otherwise. Unsafe names still reach
 * the API in the body. */
static const char *segment_or(const char *text, const char *fallback)
{
    size_t count =
        strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._:");
    return count > 0 && count <= MODEL_NAME_CHARS_MAX && text[count] == '\0' ? text : fallback;
}

struct target {
    const struct model_kind_info *kind;
    char collection[URL_BYTES_MAX], object[URL_BYTES_MAX];
};

static bool target_of(const json_t *step, struct target *ret_target)
{
    const struct model_kind_info *kind = step_kind(step);
    if (kind == NULL)
        return false;
    bool former = kind->legacy_version != NULL &&
                  string_equal(kind->legacy_version->api_version, field_text(step, "apiVersion"));
    const char *namespace_name = segment_or(field_text(step, "metadata.namespace"), "default");
    ret_target->kind = kind;
    snprintf(ret_target->collection, URL_BYTES_MAX, "/%s/%s%s%s/%s",
             former || kind->group[0] != '\0' ? "apis" : "api",
             former ? kind->legacy_version->api_version : kind->api_version,
             kind->namespaced ? "/namespaces/" : "", kind->namespaced ? namespace_name : "",
             kind->plural);
    snprintf(ret_target->object, URL_BYTES_MAX, "%s/%s", ret_target->collection,
             segment_or(field_text(step, "metadata.name"), "a"));
    return true;
}

static void count_write(const struct target *target, int status)
{
    bool accepted = status / 100 == 2;
    stage_counts[accepted ? STAGE_ACCEPTED : STAGE_REJECTED]++;
    accepted_counts[target->kind->kind] += accepted;
}

/* ---- Steps */

static void write_object(const json_t *step, const char *headers)
{
    struct target target;
    if (!target_of(step, &target))
        return;
    int status = request("POST", target.collection, headers, step);
    if (status == 409 || status == 405)
        status = request("PUT", target.object, headers, step);
    count_write(&target, status);
}

/* The body is the step's key "patch" if it has one, and otherwise the step itself. */
static void patch_object(const json_t *step, const char *headers)
{
    struct target target;
    char url[2 * URL_BYTES_MAX];
    if (!target_of(step, &target))
        return;
    TEXT_FORMAT(url, "%s?fieldManager=fuzz%s", target.object,
                strstr(headers, "apply") != NULL ? "&force=true" : "");
    const json_t *patch = json_object_get(step, "patch");
    count_write(&target, request("PATCH", url, headers, json_is_array(patch) ? patch : step));
}

static void delete_object(const json_t *step, const char *policy)
{
    struct target target;
    char url[2 * URL_BYTES_MAX];
    if (!target_of(step, &target))
        return;
    TEXT_FORMAT(url, "%s?propagationPolicy=%s", target.object, policy);
    (void)request("DELETE", url, "", NULL);
}

static void evict_pod(const json_t *step, const char *headers)
{
    char url[URL_BYTES_MAX];
    const char *key = node_any_pod();
    if (key == NULL)
        return;
    const char *name = strchr(key, '/') + 1;
    json_t *eviction = json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "policy/v1", "kind",
                                 "Eviction", "metadata", "name", name);
    TEXT_FORMAT(url, "/api/v1/namespaces/%.*spods/%s/eviction", (int)(name - key), key, name);
    (void)request("POST", url, headers, eviction);
    json_decref(eviction);
}

static void pass_time(uint64_t duration_ms)
{
    for (int i = 0; i < WAIT_SLICES; i++) {
        rig.now.boot_ms += duration_ms / WAIT_SLICES;
        rig.now.wall_ms += duration_ms / WAIT_SLICES;
        rig_turn(&rig, 1);
    }
}

static void wait_seconds(const json_t *step, const char *unused)
{
    pass_time((uint64_t)field_number(step, "seconds", 1) % WAIT_S_MAX * 1000);
}

static void report_usage(const json_t *step, const char *unused)
{
    node_report_usage((uint32_t)field_number(step, "cpu", 500),
                      (uint32_t)field_number(step, "memory", 1024));
    pass_time(15000);
}

static void end_pods(const json_t *step, const char *reason)
{
    node_end_pods(string_equal(reason, "Completed"), field_text(step, "message"));
    pass_time(3000);
}

static const struct {
    const char *name;
    void (*run)(const json_t *step, const char *argument);
    const char *argument;
} actions[] = {
    {"", write_object, JSON_TYPE},
    {"tenant", write_object, JSON_TYPE "Impersonate-User: tenant\r\n"},
    {"json", patch_object, PATCH_TYPE("json-patch+json")},
    {"apply", patch_object, PATCH_TYPE("apply-patch+yaml")},
    {"merge", patch_object, PATCH_TYPE("merge-patch+json")},
    {"strategic", patch_object, PATCH_TYPE("strategic-merge-patch+json")},
    {"delete", delete_object, "Background"},
    {"foreground", delete_object, "Foreground"},
    {"orphan", delete_object, "Orphan"},
    {"evict", evict_pod, JSON_TYPE},
    {"wait", wait_seconds, ""},
    {"usage", report_usage, ""},
    {"succeed", end_pods, "Completed"},
    {"fail", end_pods, "Error"},
};

static void run_step(json_t *step)
{
    size_t index = ARRAY_LENGTH(actions) - 1;
    while (index > 0 && !string_equal(actions[index].name, field_text(step, "fuzz")))
        index--;
    json_object_del(step, "fuzz");
    actions[index].run(step, actions[index].argument);
    rig_turn(&rig, 1);
    node_sync();
}

/* Rendering computes the status and the columns, so it is one more consumer of the objects. */
static void read_back(const json_t *steps)
{
    static const char *const urls[] = {"/api/v1/pods", "/api/v1/events", "/api/v1/endpoints",
                                       "/apis/batch/v1/jobs", "/metrics"};
    for (size_t i = 0; i < json_array_size(steps); i++) {
        struct target target;
        if (target_of(json_array_get(steps, i), &target))
            (void)request("GET", target.object, AS_TABLE, NULL);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(urls); i++)
        ASSERT(request("GET", urls[i], "", NULL) == 200);
}

/* A conversion webhook that changes only the version. Any other call fails. */
static void convert(const struct fake_request *call, struct fake_response *reply)
{
    json_t *objects = field_at(call->json, "request.objects");
    if (objects == NULL) {
        reply->failure = "connection refused";
        return;
    }
    for (size_t i = 0; i < json_array_size(objects); i++)
        json_object_set(json_array_get(objects, i), "apiVersion",
                        field_at(call->json, "request.desiredAPIVersion"));
    reply->json = json_pack("{s:s, s:s, s:{s:s, s:{s:s}, s:O}}", "apiVersion",
                            field_text(call->json, "apiVersion"), "kind", "ConversionReview",
                            "response", "uid", field_text(call->json, "request.uid"), "result",
                            "status", "Success", "convertedObjects", objects);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    json_t *steps = steps_parse(data, size_bytes);
    rig_init(&rig);
    rig.https.serve = convert;
    node_open(&rig);
    for (size_t i = 0; i < json_array_size(steps); i++)
        run_step(json_array_get(steps, i));
    pass_time(6000);
    node_sync();
    read_back(steps);
    core_validate(rig.core);
    node_close();
    rig_fini(&rig);
    json_decref(steps);
    return 0;
}

/* ---- Statistics on how far inputs get, because inputs that stop early find nothing */

static void report(void)
{
    static const char *const names[STAGES_COUNT] = {
        "accepted writes",  "rejected writes", "pods placed", "pod specs", "Service rule sets",
        "policy rule sets", "DNS names",       "backends",    "routes"};
    bool complete = true;
    for (size_t i = 0; i < STAGES_COUNT; i++) {
        fprintf(stderr, "%s: %" PRIu64 "\n", names[i], stage_counts[i]);
        complete = complete && stage_counts[i] > 0;
    }
    for (int i = 0; i < MODEL_KINDS_COUNT; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        if (kind->writable && accepted_counts[i] == 0) {
            fprintf(stderr, "no %s was accepted\n", kind->name);
            complete = false;
        }
    }
    if (!complete && getenv("FUZZ_WHOLE_CORPUS") != NULL)
        _Exit(1);
}

int LLVMFuzzerInitialize(int *argument_count, char ***arguments)
{
    verbose = getenv("FUZZ_VERBOSE") != NULL;
    return atexit(report);
}
