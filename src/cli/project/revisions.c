#include "src/cli/project/revisions.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/load.h"
#include "model/object/revision.h"
#include "src/cli/client/patch.h"

/* ---- Reading */

long project_history_number(const json_t *revision)
{
    long number = strtol(project_label(revision, HISTORY_LABEL_REVISION), NULL, 10);
    return number > 0 && number < INT32_MAX ? number : 0;
}

bool project_history_is_by_tenant(const json_t *revision)
{
    return project_annotation(revision, "shoal.dev/written-by-tenant")[0] != '\0';
}

static const char *snapshot_text(const json_t *revision)
{
    return field_text(revision, "data.snapshot");
}

json_t *project_history_snapshot(const json_t *revision)
{
    return json_loads(snapshot_text(revision), 0, NULL);
}

/* Returns a new array of the revisions among `objects`, oldest first. */
static json_t *sort_revisions(const json_t *objects)
{
    json_t *revisions = json_array();
    JSON_ARRAY_FOREACH (object, objects) {
        size_t at = json_array_size(revisions);
        if (project_history_number(object) == 0)
            continue;
        while (at > 0 && project_history_number(json_array_get(revisions, at - 1)) >
                             project_history_number(object))
            at--;
        json_array_insert(revisions, at, object);
    }
    return revisions;
}

int project_history_list(const struct project *project, json_t **ret_revisions, struct error *error)
{
    json_auto_t *objects = json_array();
    int result = project_list_kind(project, model_kind_info(MODEL_KIND_CONFIGMAP), objects, error);
    *ret_revisions = sort_revisions(objects);
    return result;
}

static json_t *newest_of(const json_t *revisions)
{
    return json_array_get(revisions, json_array_size(revisions) - 1);
}

bool project_history_has_succeeded(const json_t *revision)
{
    const char *result = project_annotation(revision, HISTORY_ANNOTATION_RESULT);
    return STRING_IS_ONE_OF(result, HISTORY_COMPLETE, HISTORY_UNVERIFIED);
}

/* Returns the newest successful revision whose snapshot is not `excluded`, which may be NULL. */
static json_t *find_success(const json_t *revisions, const char *excluded)
{
    for (size_t i = json_array_size(revisions); i-- > 0;) {
        json_t *revision = json_array_get(revisions, i);
        if (project_history_has_succeeded(revision) &&
            (excluded == NULL || !string_equal(snapshot_text(revision), excluded)))
            return revision;
    }
    return NULL;
}

json_t *project_history_last_success(const json_t *revisions)
{
    return find_success(revisions, NULL);
}

static bool is_reverted(const json_t *revision)
{
    return string_equal(project_annotation(revision, HISTORY_ANNOTATION_RESULT), HISTORY_REVERTED);
}

json_t *project_history_deployed(const json_t *revisions)
{
    size_t count = json_array_size(revisions);
    while (count > 0 && is_reverted(json_array_get(revisions, count - 1)))
        count--;
    return json_array_get(revisions, count - 1);
}

/* A rollback that has failed or was interrupted is continued by running it again. */
json_t *project_history_previous(const json_t *revisions)
{
    const json_t *newest = newest_of(revisions);
    return find_success(revisions,
                        project_history_has_succeeded(newest) ? snapshot_text(newest) : NULL);
}

/* ---- Writing */

static json_t *new_revision(const struct project *project, long number, const char *snapshot,
                            const char *cause, const char *commit)
{
    char name[96];
    TEXT_FORMAT(name, "%s-revision-%ld", project->compose->label, number);
    for (char *c = name; (c = strchr(c, '_')) != NULL;)
        *c = '-';
    return json_pack("{s:s, s:s, s:{s:s, s:{s:s, s:o}, s:{s:s, s:s, s:s, s:s*}}, s:b, s:{s:s}}",
                     "apiVersion", "v1", "kind", "ConfigMap", "metadata", "name", name, "labels",
                     COMPOSE_LABEL_PROJECT, project->compose->label, HISTORY_LABEL_REVISION,
                     json_sprintf("%ld", number), "annotations", HISTORY_ANNOTATION_RESULT,
                     HISTORY_PENDING, MODEL_ANNOTATION_CAUSE, cause, HISTORY_ANNOTATION_AUTHOR,
                     project->author, HISTORY_ANNOTATION_COMMIT, commit[0] != '\0' ? commit : NULL,
                     "immutable", true, "data", "snapshot", snapshot);
}

static bool is_taken_by_another(const struct project *project, const json_t *revision)
{
    json_auto_t *live = NULL;
    return resource_get(project->client, project_kind(revision), project->namespace_name,
                        project_name(revision), &live, &ERROR_INIT) == 0 &&
           !string_equal(project_label(live, COMPOSE_LABEL_PROJECT), project->compose->label);
}

/* The projects "a_b" and "a-b" want the same names. The second name depends only on the label, so
 * that two runs of one project still cannot record the same number. */
static int create_revision(const struct project *project, json_t *revision, struct error *error)
{
    const char *label = project->compose->label;
    if (project_write(project, "POST", revision, "application/json", revision, error) == 0)
        return 0;
    if (error->code != ERROR_EXISTS || !is_taken_by_another(project, revision))
        return -1;
    *error = ERROR_INIT;
    json_object_set_new(
        field_at(revision, "metadata"), "name",
        json_sprintf("%s-%08x", project_name(revision), (unsigned)hash64(label, strlen(label), 0)));
    return project_write(project, "POST", revision, "application/json", revision, error);
}

int project_history_add(const struct project *project, json_t *revisions, const json_t *snapshot,
                        const char *cause, const char *commit, struct error *error)
{
    char *text = json_dump_text(snapshot, JSON_COMPACT | JSON_SORT_KEYS);
    int result = 0;
    if (text == NULL || strlen(text) >= MODEL_DATA_BYTES_MAX - sizeof("snapshot")) {
        result = error_set(error, ERROR_LIMIT,
                           "the project's manifests exceed %zu KiB; split it into several projects",
                           MODEL_DATA_BYTES_MAX >> 10);
    } else if (is_reverted(newest_of(revisions)) ||
               !string_equal(text, snapshot_text(newest_of(revisions)))) {
        long number = project_history_number(newest_of(revisions)) + 1;
        json_t *revision = new_revision(project, number, text, cause, commit);
        result = create_revision(project, revision, error);
        if (result < 0)
            error_prefix(error, "cannot record revision %ld", number);
        json_array_append_new(revisions, revision);
    }
    free(text);
    return result;
}

int project_history_set_result(const struct project *project, json_t *revisions, const char *result,
                               struct error *error)
{
    json_t *revision = newest_of(revisions);
    if (string_equal(project_annotation(revision, HISTORY_ANNOTATION_RESULT), HISTORY_COMPLETE))
        return 0;
    json_auto_t *patch =
        json_pack("{s:{s:{s:s}}}", "metadata", "annotations", HISTORY_ANNOTATION_RESULT, result);
    json_object_update_recursive(revision, patch);
    return project_write(project, "PATCH", revision, PATCH_MERGE, patch, error);
}

/* ---- Collecting */

/* Removes the keys of `unused` that occur as a string anywhere in `value`. The names are random, so
 * this finds every form of reference without knowing any. */
static void drop_mentioned(json_t *unused, json_t *value)
{
    if (json_is_string(value))
        json_object_del(unused, json_text(value));
    JSON_OBJECT_FOREACH (key, item, value)
        drop_mentioned(unused, item);
    JSON_ARRAY_FOREACH (item, value)
        drop_mentioned(unused, item);
}

/* Also covers the revisions of single workloads, which `rollout undo` restores. */
static int drop_used(const struct project *project, json_t *unused, struct error *error)
{
    static const enum model_kind users[] = {
        MODEL_KIND_DEPLOYMENT,
        MODEL_KIND_REPLICASET,
        MODEL_KIND_DAEMONSET,
        MODEL_KIND_STATEFULSET,
        MODEL_KIND_CONTROLLERREVISION,
        MODEL_KIND_CRONJOB,
        MODEL_KIND_JOB,
        MODEL_KIND_POD,
        MODEL_KIND_INGRESS,
    };
    for (size_t i = 0; i < ARRAY_LENGTH(users) && json_object_size(unused) > 0; i++) {
        json_auto_t *items = NULL;
        if (resource_list(project->client, model_kind_info(users[i]), project->namespace_name,
                          &items, error) < 0)
            return -1;
        drop_mentioned(unused, items);
    }
    return 0;
}

static int trim_revisions(const struct project *project, const json_t *revisions, json_t *unused,
                          struct error *error)
{
    const json_t *last_success = project_history_last_success(revisions);
    const json_t *deployed = project_history_deployed(revisions);
    for (size_t i = 0; i < json_array_size(revisions); i++) {
        const json_t *revision = json_array_get(revisions, i);
        if (json_array_size(revisions) - i <= HISTORY_KEPT_COUNT || revision == last_success ||
            revision == deployed) {
            json_auto_t *snapshot = project_history_snapshot(revision);
            drop_mentioned(unused, snapshot);
        } else if (project_delete_object(project, revision, error) < 0) {
            return -1;
        }
    }
    return 0;
}

/* Does nothing if the object has changed since it was listed. */
static int delete_unchanged(const struct project *project, const json_t *config,
                            struct error *error)
{
    struct error failure = ERROR_INIT;
    json_auto_t *options =
        json_pack("{s:{s:s, s:s}}", "preconditions", "uid", field_text(config, "metadata.uid"),
                  "resourceVersion", field_text(config, "metadata.resourceVersion"));
    int result = project_write(project, "DELETE", config, "application/json", options, &failure);
    if (result == 0 || failure.code == ERROR_NOT_FOUND || failure.code == ERROR_CONFLICT)
        return 0;
    *error = failure;
    return -1;
}

/* A concurrent `up` or `rollback` records its revision, and then writes that number to each version
 * that it needs. Either this run sees the number, or the write makes its deletion fail, or the
 * write comes later and finds that the version is gone. */
int project_history_collect(const struct project *project, struct error *error)
{
    json_auto_t *configs = NULL, *revisions = NULL, *unused = json_object();
    bool has_failed = project_list_configs(project, &configs, error) < 0 ||
                      project_history_list(project, &revisions, error) < 0;
    JSON_ARRAY_FOREACH (config, configs) {
        long user = strtol(project_annotation(config, HISTORY_ANNOTATION_USED_BY), NULL, 10);
        if (field_true(config, "immutable") && project_history_number(config) == 0 &&
            user <= project_history_number(newest_of(revisions)))
            json_object_set(unused, project_name(config), config);
    }
    has_failed = has_failed || trim_revisions(project, revisions, unused, error) < 0 ||
                 drop_used(project, unused, error) < 0;
    JSON_OBJECT_FOREACH (name, config, unused)
        has_failed = has_failed || delete_unchanged(project, config, error) < 0;
    return has_failed ? -1 : 0;
}
