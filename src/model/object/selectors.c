#include "model/object/selectors.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/formats.h"

static const char *skip(const char *text)
{
    return text + strspn(text, " \t");
}

/* Reads a key or value up to the next space or operator. Returns the rest of the input. */
static const char *take_word(const char *text, char **ret_word)
{
    size_t length = strcspn(text, " \t,=!()");
    *ret_word = mem_strndup(text, length);
    return skip(text + length);
}

static void add_value(struct model_query_term *term, char *value)
{
    size_t capacity = term->values_count;
    MEM_GROW(term->values, term->values_count, capacity);
    term->values[term->values_count++] = value;
}

/* Parses a set such as "(a, b)". Returns NULL on error. */
static const char *take_set(const char *text, struct model_query_term *term)
{
    if (*text != '(')
        return NULL;
    do {
        char *value = NULL;
        text = take_word(skip(text + 1), &value);
        add_value(term, value);
    } while (*text == ',' && term->values_count < MODEL_QUERY_TERMS_MAX);
    return *text == ')' ? skip(text + 1) : NULL;
}

/* Parses "=b", "==b", "!=b", "in (...)", "notin (...)" or nothing. Returns NULL on error. */
static const char *take_condition(const char *text, struct model_query_term *term)
{
    char *word = NULL;
    if (*text == '\0' || *text == ',') {
        term->exists = true;
        return text;
    }
    if (*text == '=' || string_has_prefix(text, "!=")) {
        term->negated = *text == '!';
        text = take_word(skip(text + (text[1] == '=' ? 2 : 1)), &word);
        add_value(term, word);
        return text;
    }
    text = take_word(text, &word);
    term->negated = string_equal(word, "notin");
    bool known = term->negated || string_equal(word, "in");
    mem_free(word);
    return known ? take_set(text, term) : NULL;
}

static const char *take_term(const char *text, struct model_query_term *term)
{
    text = skip(text);
    bool absent = *text == '!';
    text = take_word(skip(text + absent), &term->key);
    if (absent) {
        term->exists = term->negated = true;
        return text;
    }
    return term->key[0] != '\0' ? take_condition(text, term) : NULL;
}

static int take_terms(const char *text, struct model_query_term *terms, size_t *ret_count,
                      struct error *error)
{
    const char *at = text;
    *ret_count = 0;
    while (*skip(at) != '\0') {
        if (*ret_count == MODEL_QUERY_TERMS_MAX)
            return error_set(error, ERROR_INVALID, "a selector may have at most %d terms",
                             MODEL_QUERY_TERMS_MAX);
        at = take_term(at, &terms[(*ret_count)++]);
        if (at == NULL || (*at != '\0' && *at != ','))
            return error_set(
                error, ERROR_INVALID,
                "invalid selector '%.100s'; expected a form such as app=web,tier in (a, b)", text);
        if (*at == ',' && *skip(++at) == '\0')
            return error_set(error, ERROR_INVALID, "invalid selector '%.100s': trailing comma",
                             text);
    }
    return 0;
}

/* Fields that are not the string at the path of the same name. */
static const struct {
    const char *name;
    const char *path;   /* NULL if it is the name. */
    const char *absent; /* The value of a missing field. */
} special_fields[] = {
    {"regarding.apiVersion", "involvedObject.apiVersion", ""},
    {"regarding.fieldPath", "involvedObject.fieldPath", ""},
    {"regarding.kind", "involvedObject.kind", ""},
    {"regarding.name", "involvedObject.name", ""},
    {"regarding.namespace", "involvedObject.namespace", ""},
    {"regarding.resourceVersion", "involvedObject.resourceVersion", ""},
    {"regarding.uid", "involvedObject.uid", ""},
    {"reportingController", "reportingComponent", ""},
    {"source", "source.component", ""},
    {"spec.host", "spec.nodeName", ""},
    {"spec.hostNetwork", NULL, "false"},
    {"spec.unschedulable", NULL, "false"},
    {"status.replicas", NULL, "0"},
    {"status.successful", "status.succeeded", "0"},
};

static bool is_selectable(const struct model_kind_info *kind, const char *name)
{
    for (const char *const *at = kind->selectable; at != NULL && *at != NULL; at++)
        if (string_equal(*at, name))
            return true;
    /* As in Kubernetes, a cluster-scoped kind has this field only if it has no fields of its
     * own. */
    if (string_equal(name, "metadata.namespace"))
        return kind->namespaced || kind->selectable == NULL;
    return string_equal(name, "metadata.name");
}

/* Reads a value up to the next comma. A backslash escapes a backslash, comma or equals sign.
 * Returns the rest of the input, or NULL on error. */
static const char *take_field_value(const char *text, struct model_query_term *term)
{
    buf_auto_t value = BUF_INIT;
    for (; *text != '\0' && *text != ',' && *text != '='; text++) {
        if (*text == '\\' && (text[1] == '\0' || strchr("\\,=", text[1]) == NULL))
            break;
        text += *text == '\\';
        buf_append_byte(&value, (uint8_t)*text);
    }
    add_value(term, mem_strdup(buf_text(&value)));
    return *text == '\0' || *text == ',' ? text : NULL;
}

/* Parses "a=b", "a==b" or "a!=b". Returns the rest of the input, or NULL on error. */
static const char *take_field_term(const char *text, struct model_query_term *term)
{
    size_t length = strcspn(text, "=,");
    if (text[length] != '=')
        return NULL;
    term->negated = length > 0 && text[length - 1] == '!';
    term->key = mem_strndup(text, length - term->negated);
    text += length + 1;
    return take_field_value(text + (!term->negated && *text == '='), term);
}

static int take_fields(const struct model_kind_info *kind, const char *text,
                       struct model_query *query, struct error *error)
{
    for (const char *at = text + strspn(text, ","); *at != '\0'; at += strspn(at, ",")) {
        if (query->fields_count == MODEL_QUERY_TERMS_MAX)
            return error_set(error, ERROR_INVALID, "a selector may have at most %d terms",
                             MODEL_QUERY_TERMS_MAX);
        struct model_query_term *term = &query->fields[query->fields_count++];
        at = take_field_term(at, term);
        if (at == NULL)
            return error_set(error, ERROR_INVALID,
                             "invalid selector '%.100s'; expected a form such as metadata.name=web",
                             text);
        if (!is_selectable(kind, term->key))
            return error_set(error, ERROR_INVALID,
                             "field label not supported: %.100s; %s cannot be selected by it",
                             term->key, kind->plural);
    }
    return 0;
}

#define NUMBER_TEXT_BYTES 24

/* Returns the value of a field as a selector compares it. `number` is storage for the result. */
static const char *field_value(const json_t *object, const char *name, bool is_custom,
                               char number[static NUMBER_TEXT_BYTES])
{
    const char *path = name, *absent = "";
    for (size_t i = 0; i < ARRAY_LENGTH(special_fields); i++)
        if (!is_custom && string_equal(special_fields[i].name, name)) {
            path = special_fields[i].path != NULL ? special_fields[i].path : name;
            absent = special_fields[i].absent;
        }
    /* An Event that was written as events.k8s.io/v1 names its source in another field. */
    if (!is_custom && string_equal(name, "source"))
        absent = field_text(object, "reportingComponent");
    const json_t *value = field_at(object, path);
    if (json_is_boolean(value))
        return json_is_true(value) ? "true" : "false";
    if (!json_is_integer(value))
        return json_is_string(value) ? field_text(object, path) : absent;
    snprintf(number, NUMBER_TEXT_BYTES, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    return number;
}

static int check_labels(const struct model_query *query, struct error *error)
{
    for (size_t i = 0; i < query->labels_count; i++) {
        const struct model_query_term *term = &query->labels[i];
        if (!model_format_fits(MODEL_FORMAT_QUALIFIED, term->key))
            return error_set(error, ERROR_INVALID, "invalid label key '%.100s': must be %s",
                             term->key, model_format_expected(MODEL_FORMAT_QUALIFIED));
        for (size_t k = 0; k < term->values_count; k++)
            if (!model_format_fits(MODEL_FORMAT_LABEL_VALUE, term->values[k]))
                return error_set(error, ERROR_INVALID, "invalid label value '%.100s': must be %s",
                                 term->values[k], model_format_expected(MODEL_FORMAT_LABEL_VALUE));
    }
    return 0;
}

int model_query_parse(const struct model_kind_info *kind, const char *label_selector,
                      const char *field_selector, struct model_query *ret_query,
                      struct error *error)
{
    *ret_query = (struct model_query){.is_custom = kind != NULL && kind->is_custom};
    if (take_terms(string_or_empty(label_selector), ret_query->labels, &ret_query->labels_count,
                   error) == 0 &&
        take_fields(kind, string_or_empty(field_selector), ret_query, error) == 0 &&
        check_labels(ret_query, error) == 0)
        return 0;
    model_query_fini(ret_query);
    return -1;
}

static void free_terms(struct model_query_term *terms, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < terms[i].values_count; k++)
            mem_free(terms[i].values[k]);
        mem_free(terms[i].values);
        mem_free(terms[i].key);
    }
}

void model_query_fini(struct model_query *query)
{
    free_terms(query->labels, query->labels_count);
    free_terms(query->fields, query->fields_count);
    *query = (struct model_query){.labels_count = 0};
}

/* Returns true if `value` satisfies the term. NULL stands for a missing label, which equals no
 * value. */
static bool holds(const struct model_query_term *term, const char *value)
{
    bool among = term->exists && value != NULL;
    for (size_t i = 0; i < term->values_count && value != NULL; i++)
        among = among || string_equal(term->values[i], value);
    return among != term->negated;
}

bool model_query_matches(const struct model_query *query, const json_t *object)
{
    const json_t *labels = field_at(object, "metadata.labels");
    char number[NUMBER_TEXT_BYTES];
    for (size_t i = 0; i < query->labels_count; i++)
        if (!holds(&query->labels[i], model_json_text(labels, query->labels[i].key)))
            return false;
    for (size_t i = 0; i < query->fields_count; i++)
        if (!holds(&query->fields[i],
                   field_value(object, query->fields[i].key, query->is_custom, number)))
            return false;
    return true;
}

static bool is_identity(const struct model_query_term *term)
{
    return STRING_IS_ONE_OF(term->key, "metadata.name", "metadata.namespace");
}

bool model_query_can_change(const struct model_query *query)
{
    for (size_t i = 0; i < query->fields_count; i++)
        if (!is_identity(&query->fields[i]))
            return true;
    return query->labels_count > 0;
}

/* ---- Attributes are a sequence of strings, each with its NUL: the key and value of each label, an
 * empty string, the name, the namespace, and the fields in the order of `kind->selectable`. */

static void put_attribute(struct buf *attributes, const char *text)
{
    buf_append(attributes, text, strlen(text) + 1);
}

static const char *next_attribute(const char *at)
{
    return at + strlen(at) + 1;
}

void model_attributes_write(const struct model_kind_info *kind, const json_t *object,
                            struct buf *attributes)
{
    char number[NUMBER_TEXT_BYTES];
    JSON_OBJECT_FOREACH (key, value, field_at(object, "metadata.labels")) {
        if (key[0] != '\0' && json_is_string(value)) {
            put_attribute(attributes, key);
            put_attribute(attributes, json_text(value));
        }
    }
    put_attribute(attributes, "");
    put_attribute(attributes, field_text(object, "metadata.name"));
    put_attribute(attributes, field_text(object, "metadata.namespace"));
    for (const char *const *name = kind->selectable; name != NULL && *name != NULL; name++)
        put_attribute(attributes, field_value(object, *name, kind->is_custom, number));
}

static const char *label_attribute(struct bytes attributes, const char *key)
{
    const char *at = (const char *)attributes.data;
    while (*at != '\0' && !string_equal(at, key))
        at = next_attribute(next_attribute(at));
    return *at != '\0' ? next_attribute(at) : NULL;
}

static const char *field_attribute(const struct model_kind_info *kind, struct bytes attributes,
                                   const char *field)
{
    const char *at = (const char *)attributes.data;
    while (*at != '\0')
        at = next_attribute(next_attribute(at));
    at = next_attribute(at);
    if (string_equal(field, "metadata.name"))
        return at;
    at = next_attribute(at);
    if (string_equal(field, "metadata.namespace"))
        return at;
    for (const char *const *name = kind->selectable; name != NULL && *name != NULL; name++) {
        at = next_attribute(at);
        if (at == (const char *)attributes.data + attributes.size_bytes)
            break; /* A definition has gained selectable fields since these were written. */
        if (string_equal(field, *name))
            return at;
    }
    return "";
}

bool model_attributes_match(const struct model_query *query, const struct model_kind_info *kind,
                            struct bytes attributes)
{
    for (size_t i = 0; i < query->labels_count; i++)
        if (!holds(&query->labels[i], label_attribute(attributes, query->labels[i].key)))
            return false;
    for (size_t i = 0; i < query->fields_count; i++)
        if (!holds(&query->fields[i], field_attribute(kind, attributes, query->fields[i].key)))
            return false;
    return true;
}

bool model_attributes_may_match(const struct model_query *query, const struct model_kind_info *kind,
                                struct bytes attributes)
{
    for (size_t i = 0; i < query->fields_count; i++)
        if (is_identity(&query->fields[i]) &&
            !holds(&query->fields[i], field_attribute(kind, attributes, query->fields[i].key)))
            return false;
    return true;
}

json_t *model_attributes_labels(struct bytes attributes)
{
    json_t *labels = model_json_require(json_object());
    for (const char *at = (const char *)attributes.data; *at != '\0';
         at = next_attribute(next_attribute(at)))
        json_object_set_new(labels, at, json_string(next_attribute(at)));
    return labels;
}
