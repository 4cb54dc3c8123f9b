#include "src/cli/project/networks/replaced_tokens.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/project.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_field.h"
#include "src/cli/project/networks/token_records.h"
#include "src/cli/project/up.h"

#define AUTH_TYPE MODEL_INGRESS_ANNOTATION "auth-type"

static const char *const credentials[] = {AUTH_TYPE, COMPOSE_ANNOTATION_AUTH_SECRET};

static json_t *annotation_of(const json_t *object, const char *key)
{
    return json_object_get(field_at(object, "metadata.annotations"), key);
}

/* Among a project's objects, only the Ingress of a route has rules: one, with one path. A canary
 * has no keys of its own. */
static const json_t *rule_of(const json_t *object)
{
    const bool is_route = annotation_of(object, MODEL_INGRESS_ANNOTATION "canary") == NULL;
    return is_route ? json_array_get(field_at(object, "spec.rules"), 0) : NULL;
}

static const char *path_of(const json_t *rule)
{
    return field_text(json_array_get(field_at(rule, "http.paths"), 0), "path");
}

static bool is_protected_route(const json_t *manifest)
{
    return rule_of(manifest) != NULL &&
           annotation_of(manifest, COMPOSE_ANNOTATION_AUTH_SECRET) != NULL;
}

static bool has_same_url(const json_t *a, const json_t *b)
{
    return rule_of(a) != NULL && rule_of(b) != NULL &&
           string_equal(field_text(rule_of(a), "host"), field_text(rule_of(b), "host")) &&
           string_equal(path_of(rule_of(a)), path_of(rule_of(b)));
}

/* Prefers the manifest's own Ingress. Another one covers a model that is being restored. */
static const json_t *find_protected(const json_t *live, const json_t *manifest)
{
    const json_t *found = NULL;
    JSON_ARRAY_FOREACH (object, live) {
        if (is_protected_route(object) && has_same_url(object, manifest) &&
            (found == NULL || string_equal(field_text(object, "metadata.name"),
                                           field_text(manifest, "metadata.name"))))
            found = object;
    }
    return found;
}

/* The history covers a token that was replaced before its route was removed or opened. */
static const json_t *find_latest(const json_t *states, const json_t *manifest)
{
    const bool is_protected = annotation_of(manifest, COMPOSE_ANNOTATION_AUTH_SECRET) != NULL;
    JSON_ARRAY_FOREACH (objects, states) {
        const json_t *found = find_protected(objects, manifest);
        if (found != NULL || !is_protected)
            return found;
    }
    return NULL;
}

bool route_keys_keep(json_t *manifests, const json_t *states)
{
    bool has_changed = false;
    JSON_ARRAY_FOREACH (manifest, manifests) {
        const json_t *latest = find_latest(states, manifest);
        for (size_t i = 0; i < ARRAY_LENGTH(credentials) && latest != NULL; i++) {
            json_t *value = annotation_of(latest, credentials[i]);
            json_auto_t *patch =
                json_pack("{s:{s:{s:O*}}}", "metadata", "annotations", credentials[i], value);
            has_changed =
                has_changed || !json_equal(value, annotation_of(manifest, credentials[i]));
            json_object_update_recursive(manifest, patch);
        }
    }
    return has_changed;
}

bool route_keys_has_token(const json_t *manifest)
{
    return annotation_of(manifest, COMPOSE_ANNOTATION_AUTH_SECRET) != NULL &&
           !string_equal(json_text(annotation_of(manifest, AUTH_TYPE)), MODEL_AUTH_TYPE_KEYS);
}

/* ---- The tokens that a route has had */

/* Each host and path has a record, and so does each service, whose routes may move. */
enum scope { SCOPE_URL, SCOPE_SERVICE, SCOPES_COUNT };

/* Appends nothing unless the route has keys, or a token whose Secret is among the `objects`. */
static void append_word(struct buf *line, const json_t *route, const json_t *objects)
{
    if (!route_keys_has_token(route)) {
        buf_append_text(line, is_protected_route(route) ? TOKEN_RECORD_WORD_KEYS : "");
        return;
    }
    json_auto_t *secret =
        json_pack("{s:s, s:s, s:{s:O}}", "apiVersion", "v1", "kind", "Secret", "metadata", "name",
                  annotation_of(route, COMPOSE_ANNOTATION_AUTH_SECRET));
    token_record_append_word(line, field_text(project_find(objects, secret), "data.auth"));
}

/* Appends the words of the `routes` that share a record with `manifest`. Of the models of an
 * endpoint, only the manifest's own counts. */
static void append_words(struct buf *line, enum scope scope, const json_t *manifest,
                         const json_t *routes, const json_t *objects)
{
    if (scope == SCOPE_URL) {
        append_word(line, find_protected(routes, manifest), objects);
        return;
    }
    JSON_ARRAY_FOREACH (route, routes)
        if (string_equal(project_label(route, "app"), project_label(manifest, "app")))
            append_word(line, route, objects);
}

static void append_record_name(struct buf *name, enum scope scope, const json_t *route)
{
    buf_auto_t subject = BUF_INIT;
    if (scope == SCOPE_URL)
        buf_printf(&subject, "%s%s", field_text(rule_of(route), "host"), path_of(rule_of(route)));
    else
        buf_printf(&subject, "%s %s", project_label(route, COMPOSE_LABEL_PROJECT),
                   project_label(route, "app"));
    token_record_append_name(name, buf_text(&subject));
}

static int read_record(struct token_record *record, const struct project *project, enum scope scope,
                       const json_t *route, struct error *error)
{
    buf_auto_t name = BUF_INIT;
    append_record_name(&name, scope, route);
    return token_record_read(record, project, buf_text(&name), error);
}

static int reject(const struct project *project, const json_t *route, struct error *error)
{
    buf_auto_t names = BUF_INIT;
    for (enum scope scope = 0; scope < SCOPES_COUNT; scope++) {
        append_record_name(&names, scope, route);
        buf_append_byte(&names, ' ');
    }
    return error_set(error, ERROR_CONFLICT,
                     "the token of %.100s%.100s has been replaced, and this is an earlier one; run "
                     "`shoal up` with the present token or keys, or a new token; to allow all "
                     "earlier ones, run: shoal delete secret %s--ignore-not-found -n %s",
                     field_text(rule_of(route), "host"), path_of(rule_of(route)), buf_text(&names),
                     project->namespace_name);
}

int route_keys_check_secret(const struct project *project, const json_t *route,
                            const json_t *secret, struct error *error)
{
    buf_auto_t word = BUF_INIT;
    token_record_append_word(&word, field_text(secret, "data.auth"));
    for (enum scope scope = 0; scope < SCOPES_COUNT; scope++) {
        token_record_auto_t record = {.lines = BUF_INIT};
        if (read_record(&record, project, scope, route, error) < 0)
            return -1;
        if (token_record_is_replaced(&record, buf_text(&word)))
            return reject(project, route, error);
    }
    return 0;
}

/* ---- Deploying a route */

struct deployment {
    const struct project *project;
    const json_t *manifest;
    const json_t *live; /* At least the project's Ingresses and Secrets. */
    json_t *objects;    /* The manifests, and then `live`. A rollback uses the live Secrets. */
    struct buf word;    /* Of the manifest. */
};

#define deployment_auto_t __attribute__((cleanup(deployment_fini))) struct deployment

static struct deployment deployment_of(const struct project *project, const json_t *manifest,
                                       const json_t *live)
{
    struct deployment deployment = {project, manifest, live, json_array(), BUF_INIT};
    json_array_extend(deployment.objects, project->compose->objects);
    JSON_ARRAY_FOREACH (object, live)
        json_array_append(deployment.objects, object);
    append_word(&deployment.word, manifest, deployment.objects);
    return deployment;
}

static void deployment_fini(struct deployment *deployment)
{
    json_decref(deployment->objects);
    buf_fini(&deployment->word);
}

/* A route may keep the token that it has, because the `up` that has recorded another one may have
 * failed before it applied that. It is missing from the record if an earlier version has deployed
 * it. */
int route_keys_check(const struct project *project, const json_t *manifest, const json_t *objects,
                     struct error *error)
{
    if (!is_protected_route(manifest))
        return 0;
    deployment_auto_t deployment = deployment_of(project, manifest, objects);
    const char *word = buf_text(&deployment.word);
    for (enum scope scope = 0; scope < SCOPES_COUNT; scope++) {
        token_record_auto_t record = {.lines = BUF_INIT};
        buf_auto_t live = BUF_INIT;
        append_words(&live, scope, manifest, objects, objects);
        if (read_record(&record, project, scope, manifest, error) < 0 ||
            (token_record_lacks_any(&record, buf_text(&live)) &&
             token_record_add(&record, project, buf_text(&live), error) < 0))
            return -1;
        if (token_record_is_replaced(&record, word) && strstr(buf_text(&live), word) == NULL)
            return reject(project, manifest, error);
    }
    return 0;
}

/* `fields` is a set from managedFields, whose keys have the prefix "f:". */
static void drop_fields(json_t *map, json_t *fields)
{
    JSON_OBJECT_FOREACH (key, unused, fields)
        if (string_has_prefix(key, "f:"))
            json_object_del(map, key + strlen("f:"));
}

/* Returns a new manifest for a live route, with the token or keys of `source`. It leaves out the
 * labels and annotations of other managers, which a later `up` would otherwise remove. */
static json_t *with_keys_of(const json_t *live, const json_t *source)
{
    json_t *manifest = json_pack(
        "{s:s, s:s, s:{s:s, s:o*, s:o}, s:O}", "apiVersion", field_text(live, "apiVersion"), "kind",
        field_text(live, "kind"), "metadata", "name", project_name(live), "labels",
        json_deep_copy(field_at(live, "metadata.labels")), "annotations",
        json_deep_copy(field_at(live, "metadata.annotations")), "spec", field_at(live, "spec"));
    JSON_ARRAY_FOREACH (entry, field_at(live, "metadata.managedFields")) {
        if (string_equal(field_text(entry, "manager"), UP_MANAGER) &&
            string_equal(field_text(entry, "operation"), "Apply"))
            continue;
        drop_fields(field_at(manifest, "metadata.labels"),
                    field_at(entry, "fieldsV1.f:metadata.f:labels"));
        drop_fields(field_at(manifest, "metadata.annotations"),
                    field_at(entry, "fieldsV1.f:metadata.f:annotations"));
    }
    for (size_t i = 0; i < ARRAY_LENGTH(credentials); i++)
        json_object_set(field_at(manifest, "metadata.annotations"), credentials[i],
                        annotation_of(source, credentials[i]));
    return manifest;
}

/* The oldest model has the rules of an endpoint, and one with other rules is not served. A new
 * token must therefore reach them all at once, even those that `up` skips or still waits for. */
static void find_other_models(const struct deployment *deployment, json_t *others)
{
    const json_t *manifest = deployment->manifest;
    JSON_ARRAY_FOREACH (route, deployment->live) {
        buf_auto_t word = BUF_INIT;
        if (!is_protected_route(route) || !has_same_url(route, manifest) ||
            string_equal(project_name(route), project_name(manifest)))
            continue;
        append_word(&word, route, deployment->live);
        if (!string_equal(buf_text(&word), buf_text(&deployment->word)) ||
            (!route_keys_has_token(route) &&
             !json_equal(annotation_of(route, COMPOSE_ANNOTATION_AUTH_SECRET),
                         annotation_of(manifest, COMPOSE_ANNOTATION_AUTH_SECRET))))
            json_array_append_new(others, with_keys_of(route, manifest));
    }
}

/* Both records are checked first, so that a token that one of them rejects replaces nothing. */
static int record_token(const struct deployment *deployment, json_t *others, struct error *error)
{
    const struct project *project = deployment->project;
    const json_t *manifest = deployment->manifest;
    const char *word = buf_text(&deployment->word);
    if (route_keys_check(project, manifest, deployment->live, error) < 0)
        return -1;
    for (enum scope scope = 0; scope < SCOPES_COUNT; scope++) {
        token_record_auto_t record = {.lines = BUF_INIT};
        buf_auto_t line = BUF_INIT;
        if (read_record(&record, project, scope, manifest, error) < 0)
            return -1;
        if (token_record_is_replaced(&record, word))
            continue; /* The route only keeps what it has. */
        append_words(&line, scope, manifest, project->compose->objects, deployment->objects);
        /* A route that has only ever had keys needs no record. */
        if (!token_record_is_latest(&record, word) &&
            (record.lines.size_bytes > 0 || route_keys_has_token(manifest)) &&
            token_record_add(&record, project, buf_text(&line), error) < 0)
            return -1;
        if (scope == SCOPE_URL && word[0] != '\0')
            find_other_models(deployment, others);
    }
    return 0;
}

int route_keys_prepare(const struct project *project, json_t *manifest, bool is_rollback,
                       json_t *others, struct error *error)
{
    if (is_rollback ? rule_of(manifest) == NULL : !is_protected_route(manifest))
        return 0;
    json_auto_t *live = json_array();
    json_auto_t *manifests = json_pack("[O]", manifest), *states = json_pack("[O]", live);
    if (project_list_kind(project, project_kind(manifest), live, error) < 0)
        return -1;
    if (is_rollback)
        (void)route_keys_keep(manifests, states);
    if (!is_protected_route(manifest))
        return 0;
    if (project_list_kind(project, &model_kind_secret, live, error) < 0)
        return -1;
    deployment_auto_t deployment = deployment_of(project, manifest, live);
    return record_token(&deployment, others, error);
}

int route_keys_retract(const struct project *project, const json_t *manifest, struct error *error)
{
    if (!is_protected_route(manifest))
        return 0;
    json_auto_t *live = json_array();
    token_record_auto_t record = {.lines = BUF_INIT};
    buf_auto_t line = BUF_INIT;
    if (project_list_kind(project, project_kind(manifest), live, error) < 0 ||
        project_list_kind(project, &model_kind_secret, live, error) < 0 ||
        read_record(&record, project, SCOPE_SERVICE, manifest, error) < 0)
        return -1;
    append_words(&line, SCOPE_SERVICE, manifest, live, live);
    JSON_ARRAY_FOREACH (route, live) {
        buf_auto_t word = BUF_INIT;
        append_word(&word, route, live);
        if (string_equal(project_label(route, "app"), project_label(manifest, "app")) &&
            token_record_is_replaced(&record, buf_text(&word)))
            return token_record_retract(&record, project, buf_text(&line), error);
    }
    return 0;
}
