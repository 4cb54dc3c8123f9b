/* Checks a file against the field table, and rewrites it in the long syntax. */
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/validation/suggest.h"
#include "src/cli/compose/load/load.h"
#include "src/cli/compose/variable_origins.h"

static json_t *canonical_strings(struct compose_source *source, json_t *list,
                                 const struct model_path *path)
{
    if (!json_is_array(list))
        return source_error(source, path, "must be a string or a list of strings");
    json_t *result = json_array();
    for (size_t i = 0; i < json_array_size(list); i++)
        push(result,
             scalar_convert(source, SPEC_TEXT, json_array_get(list, i), MODEL_PATH_INDEX(path, i)));
    return result;
}

/* ---- Pairs and hosts */

static json_t *missing_value(const struct spec_field *field)
{
    return field->flags & SPEC_NULLS ? json_null() : json_string("");
}

static void add_pair(struct compose_source *source, const struct spec_field *field, json_t *pairs,
                     const json_t *item, const struct model_path *path)
{
    const char *text = json_text(item), *equals = strchr(text, '=');
    MEM_AUTO char *name = mem_strndup(text, strcspn(text, "="));
    if ((field->flags & SPEC_NULLS) && name[0] != '\0' && name[strlen(name) - 1] == ' ')
        source_error(source, path, "the name '%.80s' ends with a space", name);
    put(pairs, name, equals != NULL ? json_string(equals + 1) : missing_value(field));
    if (equals != NULL)
        origin_inherit(source, item, strlen(name) + 1, json_object_get(pairs, name));
}

static json_t *canonical_pairs(struct compose_source *source, const struct spec_field *field,
                               json_t *value, const struct model_path *path)
{
    const char *name = NULL;
    json_t *item = NULL;
    size_t index = 0;
    bool may_be_list = !(field->flags & SPEC_MAP_ONLY);
    if (!json_is_object(value) && !(may_be_list && json_is_array(value)))
        return source_error(source, path, "must be a map%s",
                            may_be_list ? " or a list of NAME=VALUE" : "");
    json_t *pairs = json_object();
    json_object_foreach(value, name, item)
    {
        put(pairs, name,
            json_is_null(item)
                ? missing_value(field)
                : scalar_convert(source, SPEC_SCALAR, item, MODEL_PATH_KEY(path, name)));
    }
    json_array_foreach(value, index, item)
    {
        if (json_is_string(item))
            add_pair(source, field, pairs, item, MODEL_PATH_INDEX(path, index));
        else
            source_error(source, MODEL_PATH_INDEX(path, index), "must have the form NAME=VALUE");
    }
    return pairs;
}

/* Adds "NAME=ADDRESS" for each address. Takes ownership of `addresses`. */
static void add_host(json_t *hosts, const char *name, size_t name_length, json_t *addresses)
{
    for (size_t i = 0; i < json_array_size(addresses); i++) {
        const char *address = text_at(addresses, i);
        int length = (int)strlen(address);
        int brackets = length > 2 && address[0] == '[' && address[length - 1] == ']';
        push(hosts, json_sprintf("%.*s=%.*s", (int)name_length, name, length - 2 * brackets,
                                 address + brackets));
    }
    json_decref(addresses);
}

static json_t *canonical_hosts(struct compose_source *source, json_t *value,
                               const struct model_path *path)
{
    const char *name = NULL;
    json_t *item = NULL;
    size_t index = 0;
    if (!json_is_object(value) && !json_is_array(value))
        return source_error(source, path, "must be a map or a list of NAME=ADDRESS");
    json_t *hosts = json_array();
    json_object_foreach(value, name, item)
    {
        add_host(hosts, name, strlen(name),
                 json_is_string(item)
                     ? json_pack("[O]", item)
                     : canonical_strings(source, item, MODEL_PATH_KEY(path, name)));
    }
    json_array_foreach(value, index, item)
    {
        const char *text = json_text(item);
        size_t length = strcspn(text, strchr(text, '=') != NULL ? "=" : ":");
        if (length == 0 || text[length] == '\0')
            source_error(source, MODEL_PATH_INDEX(path, index), "must have the form NAME=ADDRESS");
        else
            add_host(hosts, text, length, split_text(text + length + 1, ","));
    }
    return hosts;
}

/* ---- Single values */

static json_t *canonical_scalar(struct compose_source *source, const struct spec_field *field,
                                json_t *value, const struct model_path *path)
{
    json_t *result = scalar_convert(source, field->type, value, path);
    if (result == NULL || field->choices == NULL)
        return result;
    json_auto_t *choices = split_text(field->choices, "|");
    if (!json_list_has(choices, json_text(result)))
        source_error(source, path, "must be one of %s", field->choices);
    return result;
}

/* Converts a value in place of a map. */
static json_t *canonical_short(struct compose_source *source, const struct spec_field *field,
                               json_t *value, const struct model_path *path)
{
    json_t *result = NULL, *temporary = NULL;
    if (field->short_key != NULL && json_is_string(value)) {
        temporary = json_pack("{s:O}", field->short_key, value);
        result = canonical_map(source, field->fields, temporary, path);
    } else if (field->expand != NULL && !(field->flags & SPEC_NAMED) &&
               (json_is_string(value) || json_is_integer(value))) {
        temporary = scalar_convert(source, SPEC_SCALAR, value, path);
        result = field->expand(source, json_text(temporary), path);
    } else {
        source_error(source, path, "must be a map");
    }
    json_decref(temporary);
    return result;
}

static json_t *canonical_command(struct compose_source *source, const json_t *text,
                                 const struct model_path *path)
{
    json_t *words = expand_command(source, json_text(text), path);
    origin_inherit(source, text, 0, words);
    return words;
}

static json_t *canonical_value(struct compose_source *source, const struct spec_field *field,
                               json_t *value, const struct model_path *path)
{
    if (field->fields != NULL && json_is_object(value))
        return canonical_map(source, field->fields, value, path);
    switch (field->type) {
    case SPEC_MAP:
        return canonical_short(source, field, value, path);
    case SPEC_PAIRS:
        return canonical_pairs(source, field, value, path);
    case SPEC_HOSTS:
        return canonical_hosts(source, value, path);
    case SPEC_COMMAND:
        return json_is_string(value) ? canonical_command(source, value, path)
                                     : canonical_strings(source, value, path);
    case SPEC_TEST:
        return json_is_string(value) ? json_pack("[s, O]", "CMD-SHELL", value)
                                     : canonical_strings(source, value, path);
    default:
        return canonical_scalar(source, field, value, path);
    }
}

/* ---- Lists and maps */

/* Converts a value, or a list of values if the field has SPEC_LIST. */
static json_t *canonical_list(struct compose_source *source, const struct spec_field *field,
                              json_t *value, const struct model_path *path)
{
    if (!(field->flags & SPEC_LIST))
        return canonical_value(source, field, value, path);
    if ((field->flags & SPEC_SINGLE) && !json_is_array(value))
        return json_pack("[o]", canonical_value(source, field, value, path));
    if (!json_is_array(value))
        return source_error(source, path, "must be a list");
    json_t *list = json_array();
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_auto_t *item =
            canonical_value(source, field, json_array_get(value, i), MODEL_PATH_INDEX(path, i));
        (void)(json_is_array(item) ? json_array_extend(list, item) : json_array_append(list, item));
    }
    return list;
}

static json_t *canonical_names(struct compose_source *source, const struct spec_field *field,
                               json_t *list, const struct model_path *path)
{
    json_t *map = json_object();
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = text_at(list, i);
        if (name[0] == '\0' || has_key(map, name))
            source_error(source, MODEL_PATH_INDEX(path, i), "must be a name that is listed once");
        put(map, name, field->expand != NULL ? field->expand(source, name, path) : json_null());
    }
    return map;
}

static json_t *canonical_field(struct compose_source *source, const struct spec_field *field,
                               json_t *value, const struct model_path *path)
{
    if (json_is_null(value))
        return value;
    if (!(field->flags & SPEC_NAMED))
        return canonical_list(source, field, value, path);
    if ((field->flags & SPEC_NAMES) && json_is_array(value))
        return canonical_names(source, field, value, path);
    if (!json_is_object(value))
        return source_error(source, path, "must be a map%s",
                            field->flags & SPEC_NAMES ? " or a list" : "");
    json_t *map = json_object();
    JSON_OBJECT_FOREACH (name, item, value) {
        const struct model_path *at = MODEL_PATH_KEY(path, name);
        if (name[0] == '\0' || name[strspn(name, NAME_CHARS)] != '\0')
            source_error(source, at, "a name may contain only letters, digits, '.', '_' and '-'");
        put(map, name, json_is_null(item) ? item : canonical_list(source, field, item, at));
    }
    return map;
}

static void report_unknown(struct compose_source *source, const struct spec_field *fields,
                           const struct model_path *path)
{
    struct model_nearest nearest;
    model_nearest_init(&nearest, path->key);
    for (; fields->name != NULL; fields++)
        model_nearest_offer(&nearest, fields->name);
    if (nearest.best != NULL)
        source_error(source, path, "unknown field; did you mean %s?", nearest.best);
    else
        source_error(source, path, "unknown field");
}

/* Other tools have extensions too, so a name with two typos counts only if its contents fit. */
static bool resembles_our_extension(const struct spec_field *fields, const char *name,
                                    json_t *value)
{
    const struct spec_field *ours = spec_find(fields, "x-shoal");
    const char *first_key = json_object_iter_key(json_object_iter(value));
    bool fits = ours != NULL && first_key != NULL && spec_find(ours->fields, first_key) != NULL;
    return model_edit_distance(name, "x-shoal") <= (fits ? 2 : 1);
}

static void report_extension(struct compose_source *source, const struct spec_field *fields,
                             json_t *value, const struct model_path *path)
{
    static const char place[] = "belongs directly under a service, a mount or a top-level volume";
    if (!resembles_our_extension(fields, path->key, value))
        return;
    if (!string_equal(path->key, "x-shoal"))
        source_note(source, path, "ignored: did you mean x-shoal?");
    else if (fields == spec_project) /* Only a note: it may hold a YAML anchor. */
        source_note(source, path, "ignored: it %s", place);
    else
        source_error(source, path, "%s", place);
}

json_t *canonical_map(struct compose_source *source, const struct spec_field *fields, json_t *value,
                      const struct model_path *path)
{
    if (!json_is_object(value))
        return source_error(source, path, "must be a map");
    json_t *map = json_object();
    JSON_OBJECT_FOREACH (name, item, value) {
        const struct model_path *at = MODEL_PATH_KEY(path, name);
        const struct spec_field *field = spec_find(fields, name);
        if (field != NULL)
            put(map, name, canonical_field(source, field, item, at));
        else if (!string_has_prefix(name, "x-"))
            report_unknown(source, fields, at);
        else
            report_extension(source, fields, item, at);
        /* The model keeps only top-level extensions. */
        if (fields == spec_project && string_has_prefix(name, "x-"))
            put(map, name, json_incref(item));
    }
    return map;
}
