/* Combines findings into problems, within limits. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "model/encoding/json_field.h"
#include "model/kube/shoal.h"
#include "model/pod/compose_settings.h"
#include "model/pod/compose_terms.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"

#define DETAILS_MAX       8
#define SUBJECTS_MAX      3 /* Per detail. Further subjects are only counted. */
#define MESSAGE_BYTES_MAX 600

static const struct problem_type truncated = {"Truncated", PROBLEM_SEVERITY_NOTE, 0,
                                              HINT_TRUNCATED};

const char *problem_severity_name(enum problem_severity severity)
{
    static const char *const names[] = {[PROBLEM_SEVERITY_ERROR] = "error",
                                        [PROBLEM_SEVERITY_WARNING] = "warning",
                                        [PROBLEM_SEVERITY_NOTE] = "note"};
    return names[severity];
}

void problem_list_init(struct problem_list *list)
{
    *list = (struct problem_list){.indexes = json_object(), .counts = json_object()};
}

void problem_list_fini(struct problem_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        struct problem *problem = &list->items[i];
        mem_free(problem->key);
        mem_free(problem->reason);
        mem_free(problem->namespace_name);
        mem_free(problem->name);
        mem_free(problem->cause);
        mem_free(problem->hides);
        json_decref(problem->details);
    }
    mem_free(list->items);
    json_decref(list->indexes);
    json_decref(list->counts);
}

void problem_summarize(const struct problem *problem, struct buf *text)
{
    const json_t *detail = json_array_get(problem->details, 0);
    const json_t *objects = json_object_get(detail, "objects");
    int64_t more_count = field_number(detail, "count", 1) - 1;
    buf_append_text(text, field_text(json_array_get(objects, 0), "label"));
    if (more_count > 0)
        buf_printf(text, " and %lld more", (long long)more_count);
    buf_printf(text, ": %s", field_text(detail, "message"));
}

const char *problem_hint(const struct problem *problem)
{
    return field_text(json_array_get(problem->details, 0), "hint");
}

/* ---- Keys */

static char *copy_text(const char *text)
{
    char *copy = mem_strdup(string_or_empty(text));
    utf8_repair(copy);
    return copy;
}

static bool is_namespaced(const struct finding *finding)
{
    return finding->namespace_name != NULL && finding->namespace_name[0] != '\0';
}

void finding_key_prefix(const struct finding *finding, struct buf *key)
{
    if (is_namespaced(finding))
        buf_printf(key, "namespace/%s/", finding->namespace_name);
    else
        buf_append_text(key, "cluster/");
    if (finding->kind != NULL)
        buf_printf(key, "%s/", finding->kind->singular);
    if (finding->name != NULL)
        buf_printf(key, "%s/", finding->name);
}

static char *key_of(const struct finding *finding)
{
    buf_auto_t text = BUF_INIT;
    finding_key_prefix(finding, &text);
    if (finding->occurrence != 0)
        buf_printf(&text, "%u/", finding->occurrence);
    buf_append_text(&text, finding->type->reason);
    return copy_text(buf_text(&text));
}

static struct problem *find(const struct problem_list *list, const struct finding *finding)
{
    MEM_AUTO char *key = key_of(finding);
    const json_t *index = json_object_get(list->indexes, key);
    return index != NULL ? &list->items[json_integer_value(index)] : NULL;
}

const struct problem *scan_find(const struct problem_scan *scan, const struct finding *finding)
{
    return find(&scan->list, finding);
}

static char *cause_of(struct problem_scan *scan, const struct finding *finding)
{
    char name[256];
    if (finding->down_node == 0)
        return copy_text(finding->cause);
    return key_of(&(struct finding){.type = &problem_node_down,
                                    .kind = &model_kind_node,
                                    .name = nodes_name(scan->api, finding->down_node, name)});
}

void scan_attribute(struct problem_scan *scan, struct problem *problem, uint64_t down_node)
{
    mem_free(problem->cause);
    problem->cause = cause_of(scan, &(struct finding){.down_node = down_node});
}

/* ---- Details */

/* Returns true if the messages differ only in the delay of a backoff, which keeps growing. */
static bool is_same_message(const char *a, const char *b)
{
    static const char pause[] = "back-off ";
    while (*a != '\0' && *a == *b) {
        bool is_pause = string_has_prefix(a, pause) && string_has_prefix(b, pause);
        size_t step = is_pause ? strlen(pause) : 1;
        a += step;
        b += step;
        if (is_pause) {
            a += strspn(a, "0123456789");
            b += strspn(b, "0123456789");
        }
    }
    return *a == *b;
}

/* Returns the detail with this message, after adding it if necessary. Returns NULL at the limit. */
static json_t *detail_of(json_t *details, const char *message, bool comes_first)
{
    JSON_ARRAY_FOREACH (item, details)
        if (is_same_message(field_text(item, "message"), message))
            return item;
    if (json_array_size(details) >= DETAILS_MAX && !comes_first)
        return NULL;
    json_t *detail = json_pack("{s:s, s:i, s:[]}", "message", message, "count", 0, "objects");
    json_array_insert_new(details, comes_first ? 0 : json_array_size(details), detail);
    return detail;
}

/* What an object is to the user of a Compose project. Both are NULL for any other object. */
struct composed {
    const char *project;
    const char *name; /* Of the volume or the service. NULL for a one-off pod. */
};

static struct composed composed_of(const struct problem_scan *scan, const struct finding *finding)
{
    const bool is_run = finding->schedule.kind != NULL;
    const struct model_kind_info *kind = is_run ? finding->schedule.kind : finding->kind;
    const char *name = is_run ? finding->schedule.name : finding->name;
    const struct store_object *object =
        kind != NULL && !kind->is_custom && is_namespaced(finding)
            ? lookup_get(scan->api->host.core, kind, finding->namespace_name, name)
            : NULL;
    if (object == NULL)
        return (struct composed){.project = NULL};
    const struct model_pairs *labels = &KUBE_METADATA(object)->labels;
    struct composed result = {.project = model_pairs_get(labels, MODEL_LABEL_COMPOSE_PROJECT)};
    const char *base_name = model_pairs_get(labels, MODEL_LABEL_COMPOSE_BASE_NAME);
    if (result.project == NULL || kind->standalone)
        return result;
    if (kind->owns_volume_data || model_kind_is_workload(kind) || kind->has_indirect_pods)
        result.name = base_name != NULL ? base_name : name;
    else
        result.name = model_pairs_get(labels, "app");
    return result;
}

/* Returns a new label, such as "service web (shop) on m1" for a pod of a Compose project. */
static char *label_of(const struct finding *finding, struct composed composed)
{
    buf_auto_t text = BUF_INIT;
    if (composed.name == NULL)
        return copy_text(finding->label);
    buf_printf(&text, "%s %s (%s)", finding->kind->owns_volume_data ? "volume" : "service",
               composed.name, composed.project);
    if (finding->node != NULL && finding->node[0] != '\0')
        buf_printf(&text, " on %s", finding->node);
    return copy_text(buf_text(&text));
}

static char *reworded(const char *message, struct composed composed)
{
    buf_auto_t text = BUF_INIT;
    if (composed.name == NULL)
        return copy_text(message);
    model_compose_reword(string_or_empty(message), &text);
    return copy_text(buf_text(&text));
}

static void set_hint(json_t *detail, const struct finding *finding, struct composed composed)
{
    buf_auto_t text = BUF_INIT;
    hint_render(finding->hint != HINT_NONE ? finding->hint : finding->type->hint,
                &(struct hint_names){.kind = finding->kind,
                                     .namespace_name = finding->namespace_name,
                                     .name = finding->name,
                                     .pod = finding->pod,
                                     .container = finding->container,
                                     .other = finding->other,
                                     .project = composed.project},
                &text);
    json_object_set_new(detail, "hint", json_string(buf_text(&text)));
}

/* Keeps a message from imitating a hint. Clients show text in backticks as a command, and a run of
 * blanks could wrap to a new line in a terminal. */
static void disarm(char *message)
{
    char *to = message;
    for (const char *from = message; *from != '\0'; from++) {
        const bool is_blank = strchr(" \t\r\n", *from) != NULL;
        if (!is_blank || (to > message && to[-1] != ' '))
            *to++ = is_blank ? ' ' : *from == '`' ? '\'' : *from;
    }
    *to = '\0';
}

/* Returns a new string with the finding's `message` or `brief`, as clients see it. */
static char *present_message(const struct finding *finding, const char *text,
                             struct composed composed)
{
    char *message = reworded(text, composed);
    if (finding->quotes_tenant)
        disarm(message);
    message[utf8_prefix(message, MESSAGE_BYTES_MAX).size_bytes] = '\0';
    return message;
}

/* A detail has the outlook of its first finding, until another one is not progressing. */
static void set_outlook(json_t *detail, const struct finding *finding)
{
    static const char *const names[] = {[OUTLOOK_FAILING] = "failing",
                                        [OUTLOOK_PROGRESSING] = "progressing",
                                        [OUTLOOK_FINAL] = "final"};
    const enum outlook outlook = finding->is_routine ? OUTLOOK_PROGRESSING : finding->outlook;
    if (detail != NULL && finding->kind != NULL && model_kind_is_workload(finding->kind) &&
        (outlook != OUTLOOK_PROGRESSING || json_object_get(detail, "outlook") == NULL))
        json_object_set_new(detail, "outlook", json_string(names[outlook]));
}

static void add_detail(const struct problem_scan *scan, struct problem *problem,
                       const struct finding *finding, bool comes_first)
{
    const struct composed composed = composed_of(scan, finding);
    MEM_AUTO char *message = present_message(finding, finding->message, composed);
    MEM_AUTO char *label = label_of(finding, composed);
    json_t *detail = detail_of(problem->details, message, comes_first);
    json_t *objects = json_object_get(detail, "objects"), *count = json_object_get(detail, "count");
    const struct model_kind_info *kind = finding->pod != NULL ? &model_kind_pod : problem->kind;
    const char *name = finding->pod != NULL ? finding->pod : problem->name;
    if (detail != NULL && (json_integer_value(count) == 0 || comes_first))
        set_hint(detail, finding, composed);
    if (detail != NULL && finding->brief != NULL && composed.project != NULL) {
        MEM_AUTO char *brief = present_message(finding, finding->brief, composed);
        json_object_set_new(detail, "brief", json_string(brief));
    }
    set_outlook(detail, finding);
    json_integer_set(count, json_integer_value(count) + 1);
    if (detail != NULL && json_array_size(objects) < SUBJECTS_MAX)
        json_array_append_new(objects,
                              json_pack("{s:s, s:s*, s:s*, s:s*}", "label", label, "kind",
                                        kind != NULL ? kind->name : NULL, "namespace",
                                        is_namespaced(finding) ? problem->namespace_name : NULL,
                                        "name", kind != NULL ? name : NULL));
}

/* ---- Problems */

static const struct model_kind_info *revealed_kind(const struct finding *finding)
{
    if (finding->is_public || finding->is_credential)
        return NULL;
    if (finding->pod != NULL)
        return &model_kind_pod;
    if (finding->kind != NULL)
        return finding->kind;
    return is_namespaced(finding) ? &model_kind_pod : &model_kind_node;
}

/* Takes the properties that all findings of a problem need not agree on. */
static void take_properties(struct problem_scan *scan, struct problem *problem,
                            const struct finding *finding)
{
    mem_free(problem->cause);
    problem->cause = cause_of(scan, finding);
    problem->is_routine = finding->is_routine;
    problem->is_muted = finding->is_muted;
    problem->severity = finding->type->severity;
}

/* `finding` names the problem, and `detail` describes it. */
static void create(struct problem_scan *scan, const struct finding *finding,
                   const struct finding *detail)
{
    struct problem_list *list = &scan->list;
    MEM_GROW(list->items, list->count, list->capacity);
    struct problem *problem = &list->items[list->count];
    *problem = (struct problem){.key = key_of(finding),
                                .reason = copy_text(finding->type->reason),
                                .kind = finding->kind,
                                .namespace_name = copy_text(finding->namespace_name),
                                .name = copy_text(finding->name),
                                .reveals = {revealed_kind(finding), finding->other_kind},
                                .reveals_credential = finding->is_credential,
                                .hides = copy_text(finding->hides),
                                .hold_s = finding->type->hold_s,
                                .progress = finding->progress,
                                .details = json_array()};
    take_properties(scan, problem, finding);
    add_detail(scan, problem, detail, false);
    const char *namespace_name = problem->namespace_name;
    json_int_t count = json_integer_value(json_object_get(list->counts, namespace_name));
    json_object_set_new(list->counts, namespace_name, json_integer(count + 1));
    json_object_set_new(list->indexes, problem->key, json_integer((json_int_t)list->count++));
    list->namespaced_count += is_namespaced(finding);
    /* A problem with a second object is about pods that still run. */
    if (problem->kind != NULL && model_kind_is_workload(problem->kind) &&
        finding->other_kind == NULL &&
        json_object_get(scan->workload_problems, namespace_name) == NULL)
        json_object_set_new(scan->workload_problems, namespace_name, json_string(problem->key));
}

/* Adds a finding to its problem. One that needs attention by itself outranks those that start no
 * alert, and any other outranks those that are routine. */
static void merge(struct problem_scan *scan, struct problem *problem, const struct finding *finding)
{
    bool was_explained = problem->is_routine || problem->is_muted || problem->cause[0] != '\0';
    bool is_explained = finding->is_routine || finding->is_muted || finding->down_node != 0 ||
                        finding->cause != NULL;
    const bool outranks =
        (was_explained && !is_explained) || (problem->is_routine && !finding->is_routine);
    if (outranks)
        take_properties(scan, problem, finding);
    add_detail(scan, problem, finding, outranks);
}

/* Returns true, after recording the fact, if a limit excludes the finding's problem. */
static bool is_over_limit(struct problem_scan *scan, const struct finding *finding)
{
    struct problem_list *list = &scan->list;
    struct finding note = {.type = &truncated, .message = "more problems exist than are listed"};
    buf_auto_t prefix = BUF_INIT;
    if (!is_namespaced(finding)) {
        if (list->count - list->namespaced_count < PROBLEMS_OF_CLUSTER_MAX)
            return false;
        note.label = note.name = "nodes";
        note.hides = "cluster/";
    } else if (list->namespaced_count >= PROBLEMS_OF_NAMESPACES_MAX) {
        note.label = note.name = "namespaces";
        note.hides = "namespace/";
        note.is_public = list->omits_namespaced = true;
    } else if (json_integer_value(json_object_get(list->counts, finding->namespace_name)) >=
               PROBLEMS_PER_NAMESPACE_MAX) {
        note.label = note.namespace_name = finding->namespace_name;
        finding_key_prefix(&note, &prefix);
        note.hides = buf_text(&prefix);
    } else {
        return false;
    }
    if (find(list, &note) == NULL)
        create(scan, &note, &note);
    return true;
}

bool scan_is_truncated(const struct problem_scan *scan, const char *namespace_name)
{
    /* Only the note exceeds the limit. */
    return scan->list.omits_namespaced ||
           json_integer_value(json_object_get(scan->list.counts, namespace_name)) >
               PROBLEMS_PER_NAMESPACE_MAX;
}

void scan_add(struct problem_scan *scan, const struct finding *finding)
{
    const char *namespace_name = is_namespaced(finding) ? finding->namespace_name : "";
    if (scan->namespace_name[0] != '\0' && !string_equal(scan->namespace_name, namespace_name) &&
        !finding->is_public)
        return;
    struct finding subject = *finding;
    struct problem_type type = *finding->type;
    if (finding->schedule.kind != NULL && !finding->is_routine && !finding->is_muted) {
        type.reason = finding->schedule.reason;
        subject.type = &type;
        subject.kind = finding->schedule.kind;
        subject.name = finding->schedule.name;
        /* The details may describe both the schedule and its pods. */
        subject.pod = NULL;
        subject.other_kind = &model_kind_pod;
    }
    struct problem *problem = find(&scan->list, &subject);
    if (problem != NULL)
        merge(scan, problem, finding);
    else if (!is_over_limit(scan, &subject))
        create(scan, &subject, finding);
}
