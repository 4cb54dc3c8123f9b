#include "src/cli/project/sharing/up_values.h"

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/stored_values.h"
#include "model/encoding/json_field.h"
#include "src/cli/arguments.h"
#include "src/cli/output/output.h"
#include "src/cli/project/revisions.h"
#include "src/cli/project/sharing/author.h"
#include "src/cli/project/sharing/values.h"

#define KEPT_HEADING                                                                               \
    "Keeping the stored values that are missing here (`shoal up --unset NAME` removes a "          \
    "variable):"

static json_t *values_of(const json_t *services, const struct up_service *service)
{
    return json_object_get(services, compose_base_name(service->compose->workload));
}

static bool has_same_value(const json_t *a, const json_t *b)
{
    return json_equal(json_object_get(a, "value"), json_object_get(b, "value"));
}

/* Returns the values of --unset as a new list. */
static json_t *unset_names(const struct up *up)
{
    json_t *names = json_array();
    for (size_t i = 0;
         arguments_accepts(up->arguments, "unset") && i < cli_values_count(up->arguments, "unset");
         i++)
        json_array_append_new(names, json_string(cli_value_at(up->arguments, "unset", i)));
    return names;
}

static json_t *read_manifests(const struct up *up)
{
    return values_read(&up->project, up->project.compose->objects, up->project.compose->objects);
}

static bool has_workload_of(const json_t *objects, const json_t *workload)
{
    JSON_ARRAY_FOREACH (object, objects)
        if (project_is_same_service(object, workload))
            return true;
    return false;
}

/* Appends the workloads of the file's services that the revision has and the `objects` lack. */
static void add_recorded(const struct up *up, const json_t *revision, json_t *objects)
{
    json_auto_t *snapshot = project_history_snapshot(revision);
    struct compose_project *restored =
        compose_project_restore(up->project.compose->label, snapshot);
    for (size_t i = 0; restored != NULL && i < restored->services_count; i++) {
        json_t *workload = restored->services[i].workload;
        if (compose_project_has_workload(up->project.compose, compose_base_name(workload)) &&
            !has_workload_of(objects, workload))
            json_array_append(objects, workload);
    }
    compose_project_free(restored);
}

/* `shoal rm` deletes only the workload of a service, whose data still needs the same passwords. Its
 * last revision refers to those. `objects` are the project's. */
static int add_removed_services(const struct up *up, json_t *objects, struct error *error)
{
    json_auto_t *revisions = NULL;
    bool lacks_any = false;
    for (size_t i = 0; i < up->services_count && json_array_size(objects) > 0; i++)
        lacks_any |= !has_workload_of(objects, up->services[i].compose->workload);
    if (lacks_any && project_history_list(&up->project, &revisions, error) < 0)
        return -1;
    for (size_t i = json_array_size(revisions); i-- > 0;) {
        const json_t *revision = json_array_get(revisions, i);
        if (!string_equal(project_annotation(revision, HISTORY_ANNOTATION_RESULT),
                          HISTORY_REVERTED))
            add_recorded(up, revision, objects);
    }
    return 0;
}

int up_keep_values(struct up *up, const json_t *objects, struct error *error)
{
    json_auto_t *selected = json_object(), *unset = unset_names(up), *own = json_array();
    JSON_ARRAY_FOREACH (object, objects)
        if (string_equal(project_label(object, COMPOSE_LABEL_PROJECT), up->project.compose->label))
            json_array_append(own, object);
    const size_t live_count = json_array_size(own);
    if (add_removed_services(up, own, error) < 0)
        return -1;
    json_decref(up->removed);
    up->removed = json_array();
    for (size_t i = live_count; i < json_array_size(own); i++)
        json_array_append(up->removed, json_array_get(own, i));
    json_auto_t *earlier = up->stored;
    if (values_fetch(&up->project, own, &up->stored, error) < 0)
        return -1;
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage != UP_SKIPPED)
            json_object_set_new(selected, compose_base_name(up->services[i].compose->workload),
                                json_null());
    const struct compose_stored stored = {up->stored, selected, unset};
    /* A run that chooses its names again has completed the model already. */
    if (earlier == NULL && compose_project_keep_stored(up->project.compose, &stored) < 0)
        return error_set(error, ERROR_INVALID, "nothing was changed: a value is missing");
    return 0;
}

/* ---- Reviewing */

struct review {
    struct up *up;
    bool sends_only_files;
    json_t *unset;   /* The names of --unset. */
    json_t *matched; /* The names in `unset` that have had an effect. */
    json_t *list;    /* For values_list_print(). */
    bool must_ask;
};

/* Returns true if --unset names the value, or a missing variable that went into it. */
static bool is_unset(const struct review *review, const char *id, const json_t *entry)
{
    bool is_named = false;
    const bool is_missing = entry == NULL || json_array_size(field_at(entry, "unset")) > 0;
    JSON_ARRAY_FOREACH (name, review->unset) {
        if ((string_equal(json_text(name), id) && is_missing) ||
            json_list_has(field_at(entry, "unset"), json_text(name))) {
            json_array_append(review->matched, name);
            is_named = true;
        }
    }
    return is_named;
}

static int fail_lacking(const struct up_service *service, const json_t *entry, const char *lacking,
                        struct error *error)
{
    return error_set(error, ERROR_INVALID,
                     "nothing was changed: service %s needs the variable %s for %s, which "
                     "stored values do not fill; set it, let a shell read it from "
                     "`environment` as $$%s, or do without it: shoal up --unset %s",
                     service->compose->name, lacking, field_text(entry, "record.label"), lacking,
                     lacking);
}

static int add_change(struct review *review, const struct up_service *service, const char *id,
                      const json_t *old, bool is_removed, struct error *error)
{
    struct project *project = &review->up->project;
    const json_t *entry = json_object_get(service->compose->values, id);
    const json_t *record = field_at(field_at(old, "record") != NULL ? old : entry, "record");
    const char *author = field_text(old, "record.by");
    const char *lacking = compose_stored_lacking(old, field_at(entry, "unset"), review->unset);
    if (id[0] == '=' && lacking != NULL)
        return fail_lacking(service, entry, lacking, error);
    if (author_identify(project, error) < 0)
        return -1;
    buf_auto_t heading = BUF_INIT;
    if (is_unset(review, id, entry) || string_equal(author, project->author)) {
        buf_printf(&heading, "%s secret values:", is_removed ? "Removing" : "Replacing");
    } else {
        buf_printf(&heading, "Warning: this %s secret values that %s has set:",
                   is_removed ? "removes" : "replaces",
                   author[0] != '\0' ? author : "an unrecorded user");
        review->must_ask = true;
    }
    values_list_add(review->list, buf_text(&heading), id, record, service->compose->name);
    return 0;
}

/* A config from a local file also travels in a Secret, but nothing marks it as a secret value. */
static bool is_reviewed(const struct review *review, const char *id, const json_t *old,
                        const json_t *entry)
{
    if (review->sends_only_files)
        return field_true(entry, "isFile");
    return !field_true(old, "isPlain") && (!string_has_prefix(id, COMPOSE_VALUE_SECRET) ||
                                           entry != NULL || field_at(old, "record") != NULL);
}

static int review_changes(struct review *review, const struct up_service *service,
                          const json_t *next, struct error *error)
{
    JSON_OBJECT_FOREACH (id, old, values_of(review->up->stored, service)) {
        const json_t *value = json_object_get(values_of(next, service), id);
        if (!has_same_value(old, value) &&
            is_reviewed(review, id, old, json_object_get(service->compose->values, id)) &&
            add_change(review, service, id, old, value == NULL, error) < 0)
            return -1;
    }
    return 0;
}

/* A new service may be an old one under another name, with the same data. */
static int review_renamed(struct review *review, const struct up_service *service,
                          const json_t *next, struct error *error)
{
    const struct up *up = review->up;
    if (up->is_rollback || values_of(up->stored, service) != NULL)
        return 0;
    JSON_OBJECT_FOREACH (name, values, up->stored) {
        if (compose_project_has_workload(up->project.compose, name))
            continue;
        JSON_OBJECT_FOREACH (id, old, values) {
            const json_t *value = json_object_get(values_of(next, service), id);
            if (value != NULL && !has_same_value(old, value) &&
                is_reviewed(review, id, old, json_object_get(service->compose->values, id)) &&
                add_change(review, service, id, old, false, error) < 0)
                return -1;
        }
    }
    return 0;
}

/* A health check without a shell has no stored value that would show the change. It would get an
 * empty password, and fail. */
static int review_command(const struct review *review, const struct up_service *service,
                          struct error *error)
{
    const json_t *command = json_object_get(service->compose->values, COMPOSE_VALUE_COMMAND);
    JSON_OBJECT_FOREACH (id, entry, service->compose->values) {
        const char *lacking =
            compose_stored_lacking(entry, field_at(command, "unset"), review->unset);
        if (field_true(entry, "isKept") && field_at(entry, "record") != NULL && lacking != NULL)
            return fail_lacking(service, command, lacking, error);
    }
    return 0;
}

/* Any editor of the namespace can give an ordinary service a variable such as LD_PRELOAD, which
 * must not get into a privileged one. */
static int review_kept(const struct review *review, const struct up_service *service,
                       struct error *error)
{
    JSON_OBJECT_FOREACH (id, entry, service->compose->values) {
        if (!field_true(entry, "isKept"))
            continue;
        if (up_needs_administrator(service->compose->workload) &&
            (field_true(entry, "isBorrowed") || !up_needs_administrator(service->live)))
            return error_set(error, ERROR_DENIED,
                             "nothing was changed: service %s needs a cluster administrator, so it "
                             "cannot take %s from a service that editors can change; set the value",
                             service->compose->name,
                             id[0] == '=' ? field_text(entry, "record.label") : id);
        values_list_add(review->list, KEPT_HEADING, id, field_at(entry, "record"),
                        service->compose->name);
    }
    return 0;
}

static int conclude(const struct review *review, struct error *error)
{
    const struct up *up = review->up;
    struct cli *cli = up->project.cli;
    values_list_print(cli, review->list);
    JSON_ARRAY_FOREACH (name, review->unset)
        if (!json_list_has(review->matched, json_text(name)))
            output_warning(cli, cli_keep(cli,
                                         "--unset %s has no effect: that variable is set here, or "
                                         "the services have no stored value for it",
                                         json_text(name)));
    if (!review->must_ask || up->project.is_dry_run || cli_flag(up->arguments, "yes", false))
        return 0;
    if (!up->is_rollback)
        fputs("A value that you do not set is kept.\n", cli->io.err);
    return cli_confirm(cli, up->arguments, error) < 0 ? error_prefix(error, "nothing was changed")
                                                      : 0;
}

static int review_against(struct up *up, const json_t *next, bool sends_only_files,
                          struct error *error)
{
    json_auto_t *unset = unset_names(up), *matched = json_array(), *list = json_object();
    struct review review = {up, sends_only_files, unset, matched, list, false};
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service->stage == UP_SKIPPED)
            continue;
        if (review_kept(&review, service, error) < 0)
            return -1;
        if (service->is_one_off)
            continue;
        if (review_changes(&review, service, next, error) < 0 ||
            (!sends_only_files && (review_renamed(&review, service, next, error) < 0 ||
                                   review_command(&review, service, error) < 0)))
            return -1;
    }
    return conclude(&review, error);
}

int up_review_values(struct up *up, struct error *error)
{
    json_auto_t *next = read_manifests(up);
    return review_against(up, next, false, error);
}

int up_review_restored_values(struct up *up, const json_t *objects, struct error *error)
{
    json_auto_t *next = values_read(&up->project, up->project.compose->objects, objects);
    up->stored = values_read(&up->project, objects, objects);
    return review_against(up, next, false, error);
}

int up_review_template(struct cli *cli, const struct cli_arguments *arguments,
                       struct client *client, json_t *live, json_t *template, struct error *error)
{
    json_auto_t *restored = json_deep_copy(live), *objects = json_pack("[O]", live);
    json_auto_t *manifests = json_pack("[O]", restored);
    struct compose_project compose = {.label = project_label(live, COMPOSE_LABEL_PROJECT),
                                      .objects = manifests};
    struct compose_service service = {.name = compose_base_name(live), .workload = restored};
    struct up up = {.project = {.cli = cli,
                                .client = client,
                                .compose = &compose,
                                .namespace_name = field_text(live, "metadata.namespace")},
                    .arguments = arguments,
                    .is_rollback = true,
                    .services = &(struct up_service){.compose = &service, .stage = UP_WAITING},
                    .services_count = 1};
    if (compose.label[0] == '\0')
        return 0;
    json_object_set(field_at(restored, "spec"), "template", template);
    if (project_list_kind(&up.project, model_kind_info(MODEL_KIND_SECRET), objects, error) < 0)
        return error_prefix(error, "cannot check which secret values would change");
    const int result = up_review_restored_values(&up, objects, error);
    json_decref(up.stored);
    return result;
}

int up_review_secret_files(struct up *up, struct error *error)
{
    json_auto_t *workloads = json_array(), *next = read_manifests(up);
    for (size_t i = 0; i < up->services_count; i++)
        JSON_OBJECT_FOREACH (id, entry, up->services[i].compose->values)
            if (field_true(entry, "isFile"))
                json_array_append(workloads, up->services[i].live);
    if (json_array_size(workloads) == 0)
        return 0;
    return values_fetch(&up->project, workloads, &up->stored, error) < 0 ||
                   review_against(up, next, true, error) < 0
               ? -1
               : up_record_values(up, error);
}

int up_check_values(const struct up *up, const json_t *objects, struct error *error)
{
    json_auto_t *current = values_read(&up->project, objects, objects);
    for (size_t i = 0; i < up->services_count && up->stored != NULL; i++) {
        const struct up_service *service = &up->services[i];
        JSON_OBJECT_FOREACH (id, value, values_of(current, service)) {
            const char *author = field_text(value, "record.by");
            if (service->stage != UP_SKIPPED && author[0] != '\0' &&
                !string_equal(author, string_or_empty(up->project.author)) &&
                !has_same_value(value, json_object_get(values_of(up->stored, service), id)))
                return error_set(error, ERROR_CONFLICT,
                                 "nothing was changed: %.100s has just changed the secret values "
                                 "of service %s; run the command again",
                                 author, service->compose->name);
        }
    }
    return 0;
}

int up_warn_of_removed_values(const struct up *up, const json_t *objects, const json_t *orphans,
                              struct error *error)
{
    json_auto_t *removed = json_array();
    JSON_ARRAY_FOREACH (orphan, orphans) {
        bool is_replaced = false;
        for (size_t i = 0; i < up->services_count; i++)
            is_replaced |= project_is_same_service(orphan, up->services[i].compose->workload);
        if (!is_replaced)
            json_array_append(removed, orphan);
    }
    return values_warn_of_loss(&up->project, removed, objects, error);
}

/* ---- Recording */

/* A value belongs to whoever has introduced it, also after others have deployed the same one. */
static const char *find_author(const struct up *up, const char *id, const json_t *value)
{
    JSON_OBJECT_FOREACH (service, values, up->stored) {
        const json_t *old = json_object_get(values, id);
        if (has_same_value(old, value) && field_text(old, "record.by")[0] != '\0')
            return field_text(old, "record.by");
    }
    return up->project.author;
}

static json_t *find_secret_manifest(const struct up *up, const json_t *value)
{
    json_auto_t *wanted = json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "v1", "kind", "Secret",
                                    "metadata", "name", field_text(value, "secret"));
    return project_find(up->project.compose->objects, wanted);
}

int up_record_values(struct up *up, struct error *error)
{
    json_auto_t *next = read_manifests(up);
    for (size_t i = 0; i < up->services_count; i++)
        JSON_OBJECT_FOREACH (id, value, values_of(next, &up->services[i])) {
            const json_t *entry = json_object_get(up->services[i].compose->values, id);
            json_t *secret = find_secret_manifest(up, value), *record = field_at(entry, "record");
            if (secret == NULL || record == NULL)
                continue;
            if (author_identify(&up->project, error) < 0)
                return -1;
            if (!field_true(entry, "isKept"))
                json_object_set_new(record, "by", json_string(find_author(up, id, value)));
            values_annotate(secret, id, record);
        }
    return 0;
}
