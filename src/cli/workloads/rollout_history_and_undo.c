/* shoal rollout history and undo: operate on the revisions that a workload owns
 * (model/object/revision.h). */
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/yaml_writer.h"
#include "model/object/implied_defaults.h"
#include "model/object/revision.h"
#include "model/units/timestamp.h"
#include "src/cli/client/patch.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"
#include "src/cli/project/binds/mounts.h"
#include "src/cli/project/context.h"
#include "src/cli/project/sharing/up_values.h"
#include "src/cli/project/stopping.h"
#include "src/cli/workloads/rollout.h"

static const struct cli_option history_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "revision", .value = "NUMBER", .help = "Print the pod template of this revision"},
    {.name = NULL},
};
static const struct cli_option undo_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "to-revision",
     .value = "NUMBER",
     .help = "Revision to roll back to (default: the previous one)"},
    CLI_OPTION_YES,
    {.name = NULL},
};

static bool is_owned(const json_t *revision, const char *uid)
{
    return field_find(field_at(revision, "metadata.ownerReferences"), "uid", uid) != NULL;
}

/* Returns a new array of the workload's revisions, oldest first. */
static json_t *revisions_of(const json_t *all, const json_t *workload)
{
    json_t *revisions = json_array();
    const char *uid = field_text(workload, "metadata.uid");
    JSON_ARRAY_FOREACH (candidate, all) {
        size_t at = json_array_size(revisions);
        if (!is_owned(candidate, uid))
            continue;
        while (at > 0 &&
               model_revision_of(json_array_get(revisions, at - 1)) > model_revision_of(candidate))
            at--;
        json_array_insert(revisions, at, candidate);
    }
    return revisions;
}

/* Returns the number of the newest revision if it has the workload's template, and otherwise 0. */
static long current_revision(const struct model_kind_info *kind, const json_t *revisions,
                             const json_t *workload)
{
    const json_t *newest = json_array_get(revisions, json_array_size(revisions) - 1);
    json_auto_t *recorded =
        json_pack("{s:{s:o*}}", "spec", "template", model_revision_template(newest));
    model_implied_add(kind, recorded); /* The data of a ControllerRevision lacks the defaults. */
    bool is_current =
        json_equal(field_at(recorded, "spec.template"), field_at(workload, "spec.template"));
    return is_current ? model_revision_of(newest) : 0;
}

long rollout_find_revision(struct client *client, const struct model_kind_info *kind,
                           const char *namespace_name, const json_t *workload)
{
    struct error ignored = ERROR_INIT;
    json_auto_t *all = NULL;
    if (kind->revisions == NULL)
        return 0;
    (void)resource_list(client, kind->revisions, namespace_name, &all, &ignored);
    json_auto_t *revisions = revisions_of(all, workload);
    return current_revision(kind, revisions, workload);
}

struct subject {
    struct resources resources;
    struct client *client;
    json_t *workload;
    json_t *revisions;
    bool is_recorded; /* The last of `revisions` has the current template. */
    long reverted;    /* From ROLLOUT_ANNOTATION_REVERTED, or 0. */
};

static void subject_fini(struct subject *subject)
{
    resources_fini(&subject->resources);
    json_decref(subject->workload);
    json_decref(subject->revisions);
}

/* Appends a query that matches all revisions of the workload. With a selector, the agent waits for
 * the revision of a change that was just made (api/read/revision_wait.c). */
static void select_revisions(const json_t *workload, struct buf *query)
{
    buf_auto_t terms = BUF_INIT;
    JSON_OBJECT_FOREACH (key, value, field_at(workload, "spec.selector.matchLabels"))
        buf_printf(&terms, ",%s=%s", key, json_text(value));
    JSON_ARRAY_FOREACH (expression, field_at(workload, "spec.selector.matchExpressions"))
        if (STRING_IS_ONE_OF(field_text(expression, "operator"), "In", "Exists"))
            buf_printf(&terms, ",%s", field_text(expression, "key"));
    resource_query(query, "labelSelector", terms.size_bytes > 0 ? buf_text(&terms) + 1 : NULL);
}

static int subject_fetch(struct subject *subject, const char *namespace_name, struct error *error)
{
    const struct resource *resource = &subject->resources.items[0];
    json_auto_t *workload = NULL, *all = NULL;
    buf_auto_t query = BUF_INIT;
    if (resource_get(subject->client, resource->kind, namespace_name, resource->name, &workload,
                     error) < 0)
        return -1;
    select_revisions(workload, &query);
    if (resource_select(subject->client, resource->kind->revisions, namespace_name,
                        buf_text(&query), &all, error) < 0)
        return -1;
    subject->workload = json_incref(workload);
    subject->revisions = revisions_of(all, workload);
    subject->is_recorded = current_revision(resource->kind, subject->revisions, workload) != 0;
    subject->reverted = strtol(json_text(json_object_get(field_at(workload, "metadata.annotations"),
                                                         ROLLOUT_ANNOTATION_REVERTED)),
                               NULL, 10);
    return 0;
}

static int subject_read(struct cli *cli, const struct cli_arguments *arguments,
                        struct subject *subject, struct error *error)
{
    const struct model_kind_info *kind = NULL;
    *subject = (struct subject){.client = NULL};
    int result = resources_parse(arguments, &subject->resources, error);
    if (result == 0)
        kind = subject->resources.items[0].kind;
    if (result == 0 && (subject->resources.count != 1 || subject->resources.items[0].name == NULL ||
                        kind->revisions == NULL))
        result = error_set(error, ERROR_INVALID, "specify one workload, such as deployment NAME");
    if (result == 0)
        result = cli_connect(cli, arguments, &subject->client, error);
    return result < 0 ? -1 : subject_fetch(subject, resource_namespace(arguments), error);
}

/* Finds revision `number`, or the previous revision if `number` is NULL. Returns NULL on error. */
static const json_t *find(const json_t *revisions, const char *number, struct error *error)
{
    size_t count = json_array_size(revisions);
    if (number == NULL && count < 2)
        error_set(error, ERROR_NOT_FOUND, "the workload has no earlier revision");
    if (number == NULL)
        return count < 2 ? NULL : json_array_get(revisions, count - 2);
    for (size_t i = 0; i < count; i++)
        if (model_revision_of(json_array_get(revisions, i)) == strtol(number, NULL, 10))
            return json_array_get(revisions, i);
    error_set(
        error, ERROR_NOT_FOUND,
        "revision %s not found; `shoal rollback KIND/NAME --list` lists the available revisions",
        number);
    return NULL;
}

/* ---- History */

static void print_table(struct cli *cli, const json_t *revisions)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "REVISION", "AGE", "PODS", "ROLLOUT", "IMAGES", "CHANGE-CAUSE");
    JSON_ARRAY_FOREACH (revision, revisions) {
        const json_t *annotations = field_at(revision, "metadata.annotations");
        json_auto_t *template = model_revision_template(revision);
        const json_t *containers = field_at(template, "spec.containers");
        const char *cause = json_string_value(json_object_get(annotations, MODEL_ANNOTATION_CAUSE));
        const char *rollout =
            json_string_value(json_object_get(annotations, MODEL_ANNOTATION_ROLLOUT));
        char age[TIMESTAMP_TEXT_BYTES_MAX];
        buf_auto_t images = BUF_INIT;
        for (size_t k = 0; k < json_array_size(containers); k++)
            buf_printf(&images, "%s%s", k > 0 ? "," : "",
                       field_text(json_array_get(containers, k), "image"));
        table_cell(&table, TONE_NONE, "%ld", model_revision_of(revision));
        table_cell(&table, TONE_NONE, "%s",
                   timestamp_format_age(field_text(revision, "metadata.creationTimestamp"),
                                        cli->io.now_wall_ms(), age));
        table_cell(&table, TONE_NONE, "%lld",
                   (long long)field_number(revision, "status.replicas", 0));
        table_cell(&table,
                   rollout != NULL && string_equal(rollout, "failed") ? TONE_BAD : TONE_NONE, "%s",
                   rollout != NULL ? rollout : "<none>");
        table_cell(&table, TONE_NONE, "%s", buf_text(&images));
        table_cell(&table, TONE_NONE, "%s", cause != NULL ? cause : "<none>");
    }
    table_print(&table, cli, true);
}

static int print_template(struct cli *cli, const json_t *revision, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    json_auto_t *template = model_revision_template(revision);
    int result = model_yaml_write(template, &text, error);
    if (result == 0)
        fputs(buf_text(&text), cli->io.out);
    return result;
}

static int run_history(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct subject subject;
    const char *number = cli_value(arguments, "revision");
    const json_t *revision = NULL;
    int result = subject_read(cli, arguments, &subject, &error);
    if (result == 0 && number == NULL)
        print_table(cli, subject.revisions);
    else if (result == 0)
        revision = find(subject.revisions, number, &error);
    if (revision != NULL)
        result = print_template(cli, revision, &error);
    else if (number != NULL)
        result = -1;
    subject_fini(&subject);
    if (result < 0 && error.code == ERROR_INVALID)
        return cli_usage_error(cli, arguments, "%s", error.message);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

/* ---- Undo */

/* Gets a new patch for the subject, or NULL after printing that there is nothing to undo. */
static int plan_undo(struct cli *cli, const struct cli_arguments *arguments,
                     const struct subject *subject, json_t **ret_patch, struct error *error)
{
    const char *number = cli_value(arguments, "to-revision");
    if (!subject->is_recorded && number == NULL)
        return error_set(error, ERROR_UNAVAILABLE,
                         "the current template has no revision yet, so the previous one is "
                         "unknown; try again, or use --to-revision");
    const json_t *revision = find(subject->revisions, number, error);
    if (revision == NULL)
        return -1;
    if (number == NULL && subject->reverted > 0 &&
        model_revision_of(revision) == subject->reverted) {
        fprintf(cli->io.out,
                "Nothing to undo: `shoal up` has already reverted the failed revision %ld. To "
                "go back further, use --to-revision.\n",
                subject->reverted);
        return 0;
    }
    json_auto_t *template = model_revision_template(revision);
    if (up_review_template(cli, arguments, subject->client, subject->workload, template, error) < 0)
        return -1;
    json_auto_t *restored = json_deep_copy(subject->workload);
    json_object_set(field_at(restored, "spec"), "template", template);
    if (mounts_may_keep_other_files(subject->workload, restored))
        stopping_mark_restart(&(struct project){.cli = cli}, restored, NULL);
    *ret_patch = json_pack("[{s:s, s:s, s:O}]", "op", "replace", "path", "/spec/template", "value",
                           field_at(restored, "spec.template"));
    return 0;
}

int rollout_plan_undo(struct cli *cli, const struct cli_arguments *arguments, json_t **ret_patch,
                      struct error *error)
{
    struct subject subject;
    *ret_patch = NULL;
    int result = subject_read(cli, arguments, &subject, error);
    if (result == 0)
        result = plan_undo(cli, arguments, &subject, ret_patch, error);
    subject_fini(&subject);
    return result;
}

static int run_undo(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct subject subject;
    int code = CLI_OK;
    json_t *patch = NULL;
    if (subject_read(cli, arguments, &subject, &error) < 0)
        code = error.code == ERROR_INVALID ? cli_usage_error(cli, arguments, "%s", error.message)
                                           : cli_fail(cli, &error);
    else if (plan_undo(cli, arguments, &subject, &patch, &error) < 0)
        code = cli_fail(cli, &error);
    else if (patch != NULL)
        code = patch_all_as(cli, arguments, ROLLOUT_UNDO_MANAGER, &subject.resources, NULL,
                            PATCH_JSON, patch, "rolled back");
    subject_fini(&subject);
    return code;
}

const struct cli_command command_rollout_history = {
    .name = "rollout history",
    .synopsis = "KIND NAME | KIND/NAME",
    .summary = "List the revisions of a workload",
    .description = "Revisions are listed oldest first. The workload's revisionHistoryLimit sets "
                   "how many are kept.",
    .examples = "shoal rollout history deployment web\n"
                "shoal rollout history deploy/web --revision 3",
    .options = history_options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .run = run_history,
};
const struct cli_command command_rollout_undo = {
    .name = "rollout undo",
    .synopsis = "KIND NAME | KIND/NAME",
    .summary = "Roll back to an earlier revision",
    .description = "The pods are replaced in a rolling update, as for any other change.",
    .examples = "shoal rollout undo deployment web\n"
                "shoal rollout undo deploy/web --to-revision 3",
    .options = undo_options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_undo,
};
