#include "src/cli/project/networks/replaced_tokens.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/project.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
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

/* Each host and path has a record, and so does each project, whose routes may move. The last line
 * of the latter has an entry, "SERVICE:URL:WORD ", for each route whose token is still allowed. */
enum scope { SCOPE_URL, SCOPE_PROJECT, SCOPES_COUNT };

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

static void append_url_hash(struct buf *out, const json_t *route)
{
    if (rule_of(route) == NULL)
        return;
    buf_auto_t url = BUF_INIT;
    buf_printf(&url, "%s%s", field_text(rule_of(route), "host"), path_of(rule_of(route)));
    token_record_append_hash(out, buf_text(&url));
}

/* Leaves out a route that only keeps a replaced token, or that would have no word. */
static void append_entry(struct buf *line, const struct token_record *record, const json_t *route,
                         const json_t *objects)
{
    buf_auto_t word = BUF_INIT;
    if (is_protected_route(route))
        append_word(&word, route, objects);
    if (word.size_bytes == 0 || token_record_is_replaced(record, buf_text(&word)))
        return;
    token_record_append_hash(line, project_label(route, "app"));
    buf_append_byte(line, ':');
    append_url_hash(line, route);
    buf_printf(line, ":%s", buf_text(&word));
}

struct entry {
    char service[33], url[33], word[34];
    char route[68]; /* "URL:WORD ". */
};

static bool next_entry(const char **line, struct entry *ret_entry)
{
    char word[33];
    int length = 0;
    if (sscanf(*line, "%32[^:]:%32[^:]:%32s %n", ret_entry->service, ret_entry->url, word,
               &length) != 3)
        return false;
    TEXT_FORMAT(ret_entry->word, "%s ", word);
    TEXT_FORMAT(ret_entry->route, "%s:%s ", ret_entry->url, word);
    *line += length;
    return true;
}

static void copy_entry(struct buf *line, const struct entry *entry)
{
    buf_printf(line, "%s:%s", entry->service, entry->route);
}

static bool has_part(const struct buf *text, const char *part)
{
    return strstr(buf_text(text), part) != NULL;
}

static bool has_any_token(const json_t *objects)
{
    JSON_ARRAY_FOREACH (object, objects)
        if (route_keys_has_token(object))
            return true;
    return false;
}

static void append_record_name(struct buf *name, enum scope scope, const json_t *route)
{
    buf_append_text(name, TOKEN_RECORD_PREFIX);
    if (scope == SCOPE_URL)
        append_url_hash(name, route);
    else
        token_record_append_hash(name, project_label(route, COMPOSE_LABEL_PROJECT));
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

/* Adds nothing while a model of another project shares the URL, because only the token of the
 * oldest model is in effect. The records of the projects still cover their own tokens. */
static int add_to_url_record(struct token_record *record, const struct project *project,
                             const json_t *manifest, const char *word, struct error *error)
{
    json_auto_t *routes = NULL;
    if (resource_list(project->client, &model_kind_ingress, project->namespace_name, &routes,
                      error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (route, routes)
        if (is_protected_route(route) && has_same_url(route, manifest) &&
            !STRING_IS_ONE_OF(project_label(route, COMPOSE_LABEL_PROJECT), "",
                              project->compose->label))
            return 0;
    return token_record_add(record, project, word, error);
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
    buf_auto_t live = BUF_INIT;
    append_word(&live, find_protected(objects, manifest), objects);
    for (enum scope scope = 0; scope < SCOPES_COUNT; scope++) {
        token_record_auto_t record = {.lines = BUF_INIT};
        buf_auto_t missing = BUF_INIT;
        if (read_record(&record, project, scope, manifest, error) < 0)
            return -1;
        if (scope == SCOPE_URL && route_keys_has_token(find_protected(objects, manifest)) &&
            !token_record_has(&record, buf_text(&live)) &&
            add_to_url_record(&record, project, manifest, buf_text(&live), error) < 0)
            return -1;
        if (scope == SCOPE_PROJECT && record.lines.size_bytes == 0 && has_any_token(objects))
            JSON_ARRAY_FOREACH (route, objects)
                append_entry(&missing, &record, route, objects);
        if (missing.size_bytes > 0 &&
            token_record_add(&record, project, buf_text(&missing), error) < 0)
            return -1;
        if (token_record_is_replaced(&record, word) && !string_equal(buf_text(&live), word))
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

/* Does not wait for route_keys_finish(), because a live route keeps its new token even if the
 * deployment fails. A token that the project still wants elsewhere is not replaced. */
static int replace_entry(const struct deployment *deployment, struct error *error)
{
    const json_t *manifest = deployment->manifest;
    token_record_auto_t record = {.lines = BUF_INIT};
    buf_auto_t url = BUF_INIT, wanted = BUF_INIT, dropped = BUF_INIT, line = BUF_INIT;
    struct entry entry;
    if (find_protected(deployment->live, manifest) == NULL || deployment->word.size_bytes == 0)
        return 0;
    if (read_record(&record, deployment->project, SCOPE_PROJECT, manifest, error) < 0)
        return -1;
    if (token_record_is_replaced(&record, buf_text(&deployment->word)))
        return 0;
    append_url_hash(&url, manifest);
    JSON_ARRAY_FOREACH (route, deployment->project->compose->objects)
        append_word(&wanted, route, deployment->objects);
    for (const char *last = token_record_last_line(&record); next_entry(&last, &entry);)
        if (has_part(&url, entry.url) && !has_part(&wanted, entry.word))
            buf_append_text(&dropped, entry.word);
        else
            copy_entry(&line, &entry);
    if (dropped.size_bytes > 0)
        append_entry(&line, &record, manifest, deployment->objects);
    return token_record_rewrite(&record, deployment->project, buf_text(&dropped), buf_text(&line),
                                error);
}

/* Both records are checked first, so that a token that one of them rejects replaces nothing. */
static int record_token(const struct deployment *deployment, json_t *others, struct error *error)
{
    const struct project *project = deployment->project;
    const json_t *manifest = deployment->manifest;
    const char *word = buf_text(&deployment->word);
    token_record_auto_t record = {.lines = BUF_INIT};
    if (route_keys_check(project, manifest, deployment->live, error) < 0 ||
        read_record(&record, project, SCOPE_URL, manifest, error) < 0)
        return -1;
    if (token_record_is_replaced(&record, word))
        return 0; /* The route only keeps what it has. */
    /* A route that has only ever had keys needs no record. */
    if (!token_record_is_latest(&record, word) &&
        (record.lines.size_bytes > 0 || route_keys_has_token(manifest)) &&
        add_to_url_record(&record, project, manifest, word, error) < 0)
        return -1;
    if (word[0] != '\0')
        find_other_models(deployment, others);
    return replace_entry(deployment, error);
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

/* ---- Routes that have moved */

/* What a deployment has done. */
struct changes {
    struct buf applied;     /* Entries. */
    struct buf added;       /* Those of them that bring a new token, or keys to a new URL. */
    struct buf replaced;    /* The words of URLs that have got another one. */
    struct buf urls_before; /* Hashes. */
    struct buf urls_after;
};

static void changes_fini(struct changes *changes)
{
    buf_fini(&changes->applied);
    buf_fini(&changes->added);
    buf_fini(&changes->replaced);
    buf_fini(&changes->urls_before);
    buf_fini(&changes->urls_after);
}

/* A route that is gone has moved if its token is used elsewhere, or if another route has been added
 * to its service or in the same deployment. Otherwise, it may come back with its token, unless
 * another route had that too and has replaced it. */
static bool is_superseded(const struct changes *changes, const struct entry *entry)
{
    if (has_part(&changes->applied, entry->url))
        return !has_part(&changes->applied, entry->route);
    return !has_part(&changes->urls_after, entry->url) &&
           (has_part(&changes->applied, entry->word) || has_part(&changes->replaced, entry->word) ||
            has_part(&changes->added, entry->service) ||
            (changes->added.size_bytes > 0 && has_part(&changes->urls_before, entry->url)));
}

static void find_replaced(struct changes *changes, const char *entries)
{
    for (struct entry entry; next_entry(&entries, &entry);)
        if (has_part(&changes->applied, entry.url) && is_superseded(changes, &entry))
            buf_append_text(&changes->replaced, entry.word);
}

static int record_changes(struct token_record *record, const struct project *project,
                          struct changes *changes, const char *before, struct error *error)
{
    buf_auto_t dropped = BUF_INIT, line = BUF_INIT;
    struct entry entry;
    find_replaced(changes, before);
    find_replaced(changes, token_record_last_line(record));
    for (const char *at = buf_text(&changes->applied); next_entry(&at, &entry);)
        if (!token_record_is_latest(record, string_equal(entry.word, TOKEN_RECORD_WORD_KEYS)
                                                ? entry.route
                                                : entry.word))
            copy_entry(&changes->added, &entry);
    for (const char *at = token_record_last_line(record); next_entry(&at, &entry);)
        if (is_superseded(changes, &entry))
            buf_append_text(&dropped, entry.word);
        else
            copy_entry(&line, &entry);
    /* The record lacks the routes that a failed deployment has left. */
    for (const char *at = before; next_entry(&at, &entry);)
        if (!token_record_has(record, entry.word) && is_superseded(changes, &entry))
            buf_append_text(&dropped, entry.word);
    for (const char *at = buf_text(&changes->applied); next_entry(&at, &entry);)
        if (!has_part(&line, entry.route) || !has_part(&line, entry.service))
            copy_entry(&line, &entry);
    return token_record_rewrite(record, project, buf_text(&dropped), buf_text(&line), error);
}

int route_keys_finish(const struct project *project, const json_t *manifests, const json_t *before,
                      const json_t *orphans, struct error *error)
{
    const json_t *any = NULL;
    JSON_ARRAY_FOREACH (manifest, manifests)
        any = is_protected_route(manifest) ? manifest : any;
    if (any == NULL)
        return 0;
    token_record_auto_t record = {.lines = BUF_INIT};
    if (read_record(&record, project, SCOPE_PROJECT, any, error) < 0)
        return -1;
    if (record.lines.size_bytes == 0 && !has_any_token(manifests))
        return 0;
    deployment_auto_t deployment = deployment_of(project, any, before);
    __attribute__((cleanup(changes_fini))) struct changes changes = {BUF_INIT, BUF_INIT, BUF_INIT,
                                                                     BUF_INIT, BUF_INIT};
    buf_auto_t entries = BUF_INIT;
    JSON_ARRAY_FOREACH (manifest, manifests)
        append_entry(&changes.applied, &record, manifest, deployment.objects);
    JSON_ARRAY_FOREACH (manifest, project->compose->objects)
        append_url_hash(&changes.urls_after, manifest);
    JSON_ARRAY_FOREACH (object, before) {
        append_entry(&entries, &record, object, before);
        append_url_hash(&changes.urls_before, object);
        if (project_find(orphans, object) == NULL && project_find(manifests, object) == NULL)
            append_url_hash(&changes.urls_after, object);
    }
    return record_changes(&record, project, &changes, buf_text(&entries), error);
}
