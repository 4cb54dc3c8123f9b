#include "compose/stored_values.h"

#include "base/json_foreach.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/variable_origins.h"

/* A service whose variables are being completed. */
struct keeping {
    struct compose_source *source;
    const struct compose_stored *stored;
    const char *name;
    bool is_selected;
    json_t *environment;
    json_t *own;         /* Its stored values, or NULL if it is not deployed. */
    const json_t *files; /* Its entry of `compose_source.env_files`. */
    json_t *supplied;    /* The set of user variables that are part of a kept value. */
};

const char *compose_stored_lacking(const json_t *value, const json_t *unset, const json_t *ignored)
{
    JSON_ARRAY_FOREACH (name, unset) {
        if (!json_list_has(ignored, json_text(name)) &&
            (!has_key(value, "record") ||
             json_list_has(field_at(value, "record.from"), json_text(name))))
            return json_text(name);
    }
    return NULL;
}

static bool is_secret_text(const json_t *value)
{
    return json_is_string(json_object_get(value, "value")) && !field_true(value, "isPlain");
}

static void keep(const struct keeping *keeping, const char *name, json_t *value)
{
    json_t *text = json_string(field_text(value, "value"));
    origin_set(keeping->source, text,
               json_pack("{s:O, s:b}", "stored", value, "isBorrowed",
                         value != json_object_get(keeping->own, name)));
    source_mark_private_pair(keeping->source, name, json_text(text));
    put(keeping->environment, name, text);
}

/* ---- Values that need a variable */

/* Returns the known pieces of a value, between which the unknown ones would be, as a new list. */
static json_t *known_pieces(const json_t *origin, const json_t *value)
{
    json_t *pieces = json_array();
    buf_auto_t piece = BUF_INIT;
    JSON_ARRAY_FOREACH (part, json_object_get(origin, "parts")) {
        if (compose_stored_lacking(value, json_object_get(part, "unset"), NULL) == NULL ||
            (has_key(part, "set") && !has_key(value, "record"))) {
            buf_append_text(&piece, field_text(part, "text"));
            continue;
        }
        push(pieces, json_string(buf_text(&piece)));
        buf_clear(&piece);
    }
    push(pieces, json_string(buf_text(&piece)));
    return pieces;
}

/* Returns true if the stored value is what the expression would yield with the missing variables.
 * It is not if the user has edited the rest of a URL, or has changed another variable in it. */
static bool is_result_of(const json_t *value, const json_t *origin, const json_t *entry)
{
    json_auto_t *pieces = known_pieces(origin, value);
    const size_t last = json_array_size(pieces) - 1;
    const char *rest = field_text(value, "value");
    if (field_at(value, "record.form") != NULL &&
        !text_is(value, "record.form", field_text(entry, "record.form")))
        return false;
    if (last == 0 || !string_has_prefix(rest, text_at(pieces, 0)))
        return false;
    for (size_t i = 0; i < last && rest != NULL; i++)
        if ((rest = strstr(rest, text_at(pieces, i))) != NULL)
            rest += strlen(text_at(pieces, i));
    const char *ending = text_at(pieces, last);
    return rest != NULL && strlen(rest) >= strlen(ending) &&
           string_equal(rest + strlen(rest) - strlen(ending), ending);
}

/* Finds a value of any service that has the same expression. If there is none, `ret_lacking` gets a
 * missing variable for which the project has had a value. */
static json_t *find_same_expression(const struct keeping *keeping, const json_t *origin,
                                    const json_t *entry, const char **ret_lacking)
{
    const json_t *unset = json_object_get(entry, "unset");
    JSON_OBJECT_FOREACH (service, values, keeping->stored->services)
        JSON_OBJECT_FOREACH (id, value, values) {
            const char *lacking = compose_stored_lacking(value, unset, keeping->stored->unset);
            if (lacking == NULL || !is_secret_text(value) || !has_key(value, "record"))
                continue;
            if (field_at(value, "record.form") != NULL && is_result_of(value, origin, entry))
                return value;
            *ret_lacking = lacking;
        }
    return NULL;
}

/* Keeps the value of one variable if its expression needs something that is not set. Otherwise adds
 * to `unresolved` the missing variables that may have stored values elsewhere. */
static void complete_variable(const struct keeping *keeping, const char *name, json_t *unresolved)
{
    const json_t *text = json_object_get(keeping->environment, name);
    json_auto_t *origin = json_is_null(text) ? origin_for_variable(name, NULL)
                                             : json_incref(origin_of(keeping->source, text));
    json_auto_t *entry = origin_entry(origin, NULL);
    json_t *unset = json_object_get(entry, "unset"), *own = json_object_get(keeping->own, name);
    if (json_array_size(unset) == 0 || json_list_has(keeping->stored->unset, name))
        return;
    const char *lacking =
        is_secret_text(own) ? compose_stored_lacking(own, unset, keeping->stored->unset) : NULL;
    /* A value without a record gets one as soon as someone's variables yield it. */
    if (json_equal(json_object_get(own, "value"), text) &&
        (lacking == NULL || json_array_size(field_at(entry, "record.from")) > 0))
        return;
    json_t *value = lacking != NULL && is_result_of(own, origin, entry)
                        ? own
                        : find_same_expression(keeping, origin, entry, &lacking);
    if (value != NULL)
        keep(keeping, name, value);
    JSON_ARRAY_FOREACH (item, unset) {
        if (value != NULL)
            put(keeping->supplied, json_text(item), json_null());
        else if (keeping->is_selected && !json_list_has(keeping->stored->unset, json_text(item)))
            put(map_at(map_at(unresolved, keeping->name), name), json_text(item),
                json_boolean(lacking != NULL && string_equal(lacking, json_text(item))));
    }
}

/* An empty string or a default must not take the place of a password that the project has. */
static void reject_unresolved(struct compose_source *source, const char *service, const char *name,
                              json_t *variables, const json_t *supplied)
{
    JSON_OBJECT_FOREACH (variable, was_set, variables)
        if (json_is_true(was_set) || has_key(supplied, variable))
            source_error(source,
                         MODEL_PATH_KEY(MODEL_PATH_KEY(SERVICE_PATH(service), "environment"), name),
                         "variable %s is not set, and no stored value fits, because this one is "
                         "new or has changed; set the variable, or do without it: shoal up --unset "
                         "%s",
                         variable, variable);
}

/* ---- Values from an `env_file` */

/* Returns the position of a file among the service's, from 1, or 0. */
static size_t file_rank(const struct keeping *keeping, const char *file)
{
    size_t rank = json_array_size(keeping->files);
    while (rank > 0 && !text_is(json_array_get(keeping->files, rank - 1), "file", file))
        rank--;
    return rank;
}

/* Returns true if the value is from one of the service's files, which does not define it here. A
 * later file overrides an earlier one, and `environment` overrides them all. */
static bool is_missing_from_file(const struct keeping *keeping, const char *name,
                                 const json_t *value)
{
    const json_t *local = json_object_get(keeping->environment, name);
    const json_t *origin = origin_of(keeping->source, local);
    const size_t rank = file_rank(keeping, field_text(value, "record.file"));
    if (has_key(value, "record"))
        return is_secret_text(value) &&
               (local == NULL ? rank > 0
                              : has_key(origin, "file") &&
                                    rank > file_rank(keeping, field_text(origin, "file")));
    if (local != NULL || !json_is_string(json_object_get(value, "value")))
        return false;
    /* An empty value is not in the Secret, and has no record. */
    return field_true(value, "isPlain")
               ? text_is(value, "value", "") && field_find(keeping->files, "state", "missing")
               : json_array_size(keeping->files) > 0;
}

static void keep_from_files(const struct keeping *keeping, json_t *values)
{
    JSON_OBJECT_FOREACH (name, value, values) {
        if (name[0] == '=' || (values != keeping->own && !has_key(value, "record")) ||
            !is_missing_from_file(keeping, name, value))
            continue;
        JSON_ARRAY_FOREACH (file, keeping->files)
            if (has_key(value, "record") ? text_is(value, "record.file", field_text(file, "file"))
                                         : is_secret_text(value))
                put(keeping->supplied, field_text(file, "key"), json_null());
        if (!json_list_has(keeping->stored->unset, name))
            keep(keeping, name, value);
    }
}

/* ---- Services */

/* Another order would replace the pods. It would otherwise depend on which files the user has. */
static json_t *in_stored_order(const struct keeping *keeping)
{
    json_t *ordered = json_object();
    JSON_OBJECT_FOREACH (name, unused, keeping->own)
        put(ordered, name, json_incref(json_object_get(keeping->environment, name)));
    json_object_update_missing(ordered, keeping->environment);
    return ordered;
}

static void complete_service(struct keeping *keeping, json_t *model, json_t *unresolved)
{
    json_auto_t *environment = json_object();
    json_object_update(environment, json_object_get(model, "environment"));
    keeping->environment = environment;
    keep_from_files(keeping, keeping->own);
    JSON_OBJECT_FOREACH (other, values, keeping->own == NULL ? keeping->stored->services : NULL)
        keep_from_files(keeping, values);
    JSON_OBJECT_FOREACH (name, unused, json_object_get(model, "environment"))
        complete_variable(keeping, name, unresolved);
    if (json_object_size(environment) > 0)
        put(model, "environment", in_stored_order(keeping));
}

int compose_project_keep_stored(struct compose_project *project,
                                const struct compose_stored *stored)
{
    struct compose_source *source = project->source;
    json_auto_t *supplied = json_object(), *unresolved = json_object();
    JSON_OBJECT_FOREACH (name, model, json_object_get(project->model, "services")) {
        char base[NAME_BYTES_MAX];
        convert_name(base, "%s", name);
        complete_service(&(struct keeping){.source = source,
                                           .stored = stored,
                                           .name = name,
                                           .is_selected = has_key(stored->selected, base),
                                           .own = json_object_get(stored->services, base),
                                           .files = json_object_get(source->env_files, name),
                                           .supplied = supplied},
                         model, unresolved);
    }
    JSON_OBJECT_FOREACH (service, names, unresolved)
        JSON_OBJECT_FOREACH (name, variables, names)
            reject_unresolved(source, service, name, variables, supplied);
    source->stored = source_keep(source, json_incref(stored->services));
    source->awaits_stored = false;
    source_release(source, supplied);
    return source->errors_count == 0 ? 0 : -1;
}
