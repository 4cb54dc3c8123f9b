#include "src/cli/project/networks/replaced_tokens.h"

#include <sodium.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/assert.h"
#include "base/base64.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/project.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_field.h"
#include "src/cli/project/project.h"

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

/* Prefers the manifest's own Ingress. Another one covers a model that is being restored. */
static const json_t *find_protected(const json_t *live, const json_t *manifest)
{
    const json_t *rule = rule_of(manifest), *found = NULL;
    JSON_ARRAY_FOREACH (object, live) {
        const json_t *other = rule_of(object);
        if (rule != NULL && other != NULL &&
            annotation_of(object, COMPOSE_ANNOTATION_AUTH_SECRET) != NULL &&
            string_equal(field_text(rule, "host"), field_text(other, "host")) &&
            string_equal(path_of(rule), path_of(other)) &&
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

/* ---- The tokens that a route has had
 *
 * A Secret for each host and path has a line with the hash of each token, and the latest is last.
 * It lacks the project's label, so that it outlives the revisions and `shoal down`. */

#define HASH_BYTES 16
#define LINE_KEYS  "keys\n" /* The route has changed to a group of keys. */

static void append_hash(struct buf *out, const char *text)
{
    uint8_t hash[HASH_BYTES];
    char digits[2 * HASH_BYTES + 1] = "";
    ASSERT(sodium_init() >= 0);
    crypto_generichash(hash, sizeof(hash), (const uint8_t *)text, strlen(text), NULL, 0);
    hex_encode(hash, sizeof(hash), digits);
    buf_append_text(out, digits);
}

/* Takes ownership of `name`. */
static json_t *secret_named(json_t *name)
{
    return json_pack("{s:s, s:s, s:{s:o}}", "apiVersion", "v1", "kind", "Secret", "metadata",
                     "name", name);
}

/* Appends nothing unless the route has a token whose Secret is among the `objects`. */
static void append_token_line(struct buf *line, const json_t *route, const json_t *objects)
{
    if (!route_keys_has_token(route))
        return;
    json_auto_t *name =
        secret_named(json_incref(annotation_of(route, COMPOSE_ANNOTATION_AUTH_SECRET)));
    const char *users = field_text(project_find(objects, name), "data.auth");
    if (users[0] == '\0')
        return;
    append_hash(line, users);
    buf_append_byte(line, '\n');
}

static bool is_protected_route(const json_t *manifest)
{
    return rule_of(manifest) != NULL &&
           annotation_of(manifest, COMPOSE_ANNOTATION_AUTH_SECRET) != NULL;
}

/* Returns a new manifest for the route's record, or NULL on error. Appends its `lines`. */
static json_t *read_record(const struct project *project, const json_t *route, struct buf *lines,
                           struct error *error)
{
    buf_auto_t url = BUF_INIT, name = BUF_INIT;
    json_auto_t *live = NULL;
    buf_printf(&url, "%s%s", field_text(rule_of(route), "host"), path_of(rule_of(route)));
    buf_append_text(&name, "route-tokens-");
    append_hash(&name, buf_text(&url));
    if (resource_get(project->client, &model_kind_secret, project->namespace_name, buf_text(&name),
                     &live, error) < 0 &&
        error->code != ERROR_NOT_FOUND)
        return NULL;
    *error = ERROR_INIT;
    json_t *record = secret_named(json_string(buf_text(&name)));
    json_object_set(field_at(record, "metadata"), "resourceVersion",
                    field_at(live, "metadata.resourceVersion"));
    base64_decode(field_text(live, "data.hashes"), lines);
    return record;
}

static int add_line(const struct project *project, json_t *record, struct buf *lines,
                    const char *line, struct error *error)
{
    const char *method = field_at(record, "metadata.resourceVersion") != NULL ? "PUT" : "POST";
    buf_append_text(lines, line);
    json_object_set_new(record, "stringData", json_pack("{s:s}", "hashes", buf_text(lines)));
    return project_write(project, method, record, "application/json", record, error) < 0
               ? error_prefix(error, "cannot record the token of a route")
               : 0;
}

static bool has_line(const struct buf *lines, const char *line)
{
    return strstr(buf_text(lines), line) != NULL;
}

static bool is_last_line(const struct buf *lines, const char *line)
{
    return lines->size_bytes >= strlen(line) &&
           string_equal(buf_text(lines) + lines->size_bytes - strlen(line), line);
}

/* A route may keep the token that it has, because the `up` that has replaced it for another model
 * may have skipped it. That one is missing from the record if an earlier version has deployed it.
 */
int route_keys_check(const struct project *project, const json_t *manifest, const json_t *objects,
                     struct error *error)
{
    buf_auto_t wanted = BUF_INIT, live = BUF_INIT, lines = BUF_INIT;
    if (!is_protected_route(manifest))
        return 0;
    append_token_line(&wanted, manifest, project->compose->objects);
    append_token_line(&live, find_protected(objects, manifest), objects);
    json_auto_t *record = read_record(project, manifest, &lines, error);
    if (record == NULL || (!has_line(&lines, buf_text(&live)) &&
                           add_line(project, record, &lines, buf_text(&live), error) < 0))
        return -1;
    const char *line = buf_text(&wanted);
    if (!has_line(&lines, line) || is_last_line(&lines, line) ||
        string_equal(line, buf_text(&live)))
        return 0;
    return error_set(error, ERROR_CONFLICT,
                     "the token of %.100s%.100s has been replaced, and your files have an earlier "
                     "one; use the present token or keys, or a new token; to allow all earlier "
                     "ones, run: shoal delete secret %s -n %s",
                     field_text(rule_of(manifest), "host"), path_of(rule_of(manifest)),
                     project_name(record), project->namespace_name);
}

/* The command may have waited for minutes since route_keys_check(). */
static int check_again(const struct project *project, const json_t *manifest, struct error *error)
{
    json_auto_t *objects = NULL;
    return project_list(project, &objects, error) < 0
               ? -1
               : route_keys_check(project, manifest, objects, error);
}

int route_keys_record(const struct project *project, const json_t *manifest, struct error *error)
{
    buf_auto_t line = BUF_INIT, lines = BUF_INIT;
    if (!is_protected_route(manifest))
        return 0;
    json_auto_t *record = read_record(project, manifest, &lines, error);
    if (record == NULL)
        return -1;
    append_token_line(&line, manifest, project->compose->objects);
    if (!has_line(&lines, buf_text(&line)))
        return add_line(project, record, &lines, buf_text(&line), error);
    if (line.size_bytes == 0 && lines.size_bytes > 0 && !is_last_line(&lines, LINE_KEYS))
        return add_line(project, record, &lines, LINE_KEYS, error);
    return is_last_line(&lines, buf_text(&line)) ? 0 : check_again(project, manifest, error);
}

int route_keys_refresh(const struct project *project, json_t *manifest, struct error *error)
{
    if (rule_of(manifest) == NULL)
        return 0;
    json_auto_t *manifests = json_pack("[O]", manifest), *states = json_pack("[[]]");
    if (project_list_kind(project, project_kind(manifest), json_array_get(states, 0), error) < 0)
        return -1;
    (void)route_keys_keep(manifests, states);
    return 0;
}
