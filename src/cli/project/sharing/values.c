#include "src/cli/project/sharing/values.h"

#include <string.h>

#include "base/base64.h"
#include "base/json/dump.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "compose/stored_values.h"
#include "model/encoding/json_field.h"
#include "src/cli/output/output.h"
#include "src/cli/project/sharing/author.h"

/* ---- Reading */

struct reader {
    json_t *secrets; /* By name. */
    json_t *records; /* Their parsed annotations, by name. */
    bool has_references;
};

static json_t *records_of(const json_t *secret)
{
    json_auto_t *records = json_loads(project_annotation(secret, VALUES_ANNOTATION), 0, NULL);
    return json_is_object(records) ? json_incref(records) : json_object();
}

static const json_t *find_secret(struct reader *reader, const char *name)
{
    reader->has_references |= name[0] != '\0';
    return json_object_get(reader->secrets, name);
}

/* Takes ownership of `value`. */
static void add_value(const struct reader *reader, json_t *values, const json_t *secret,
                      const char *id, json_t *value)
{
    json_t *record = json_object_get(json_object_get(reader->records, project_name(secret)), id);
    json_object_set_new(values, id,
                        json_pack("{s:o, s:s, s:O*}", "value", value, "secret",
                                  project_name(secret), "record",
                                  json_is_object(record) ? record : NULL));
}

static void read_variable(struct reader *reader, json_t *values, const json_t *variable)
{
    const char *name = field_text(variable, "name");
    const json_t *reference = field_at(variable, "valueFrom.secretKeyRef");
    const json_t *secret = find_secret(reader, field_text(reference, "name"));
    const json_t *encoded = json_object_get(field_at(secret, "data"), field_text(reference, "key"));
    buf_auto_t text = BUF_INIT;
    base64_decode(json_text(encoded), &text);
    if (field_at(variable, "valueFrom") == NULL) {
        json_object_set_new(
            values, name,
            json_pack("{s:s, s:b}", "value", field_text(variable, "value"), "isPlain", true));
    } else if (encoded != NULL && string_has_prefix(name, COMPOSE_ARGUMENT_PREFIX)) {
        if (json_object_get(values, COMPOSE_VALUE_COMMAND) == NULL)
            add_value(reader, values, secret, COMPOSE_VALUE_COMMAND, json_array());
        json_array_append_new(field_at(json_object_get(values, COMPOSE_VALUE_COMMAND), "value"),
                              json_string(json_text(encoded)));
    } else if (encoded != NULL) {
        add_value(reader, values, secret, name, json_string(buf_text(&text)));
    }
}

/* The name of a version ends with a random suffix. */
static void read_secret(struct reader *reader, json_t *values, const char *name)
{
    const json_t *secret = find_secret(reader, name);
    const char *suffix = strrchr(name, '-');
    if (!field_true(secret, "immutable") || suffix == NULL)
        return;
    json_auto_t *id = json_sprintf(COMPOSE_VALUE_SECRET "%.*s", (int)(suffix - name), name);
    add_value(reader, values, secret, json_text(id), json_incref(field_at(secret, "data")));
}

/* A model may use the Secret of another service, which has replaced the token of their endpoint.
 * The value still gets the ID that the converter gives to this route's token. */
static void read_token(struct reader *reader, json_t *values, const json_t *route)
{
    const char *name = project_annotation(route, COMPOSE_ANNOTATION_AUTH_SECRET);
    const bool is_own =
        string_equal(project_label(find_secret(reader, name), "app"), project_label(route, "app"));
    json_auto_t *found = json_object(),
                *own_id = json_sprintf(COMPOSE_VALUE_SECRET "%s-token", compose_base_name(route));
    read_secret(reader, found, name);
    JSON_OBJECT_FOREACH (id, value, found)
        json_object_set(values, is_own ? id : json_text(own_id), value);
}

static json_t *read_service(struct reader *reader, const json_t *workload, const json_t *objects)
{
    const json_t *pod = compose_pod_spec(workload);
    json_t *values = json_object();
    JSON_ARRAY_FOREACH (variable, field_at(json_array_get(field_at(pod, "containers"), 0), "env"))
        read_variable(reader, values, variable);
    JSON_ARRAY_FOREACH (volume, field_at(pod, "volumes"))
        if (field_at(volume, "secret.items") == NULL) /* Those are the files of a bind mount. */
            read_secret(reader, values, field_text(volume, "secret.secretName"));
    JSON_ARRAY_FOREACH (object, objects)
        if (string_equal(project_label(object, "app"), project_name(workload)))
            read_token(reader, values, object);
    return values;
}

static json_t *read_services(const struct project *project, const json_t *objects,
                             const json_t *secrets, bool *ret_has_references)
{
    json_auto_t *by_name = json_object(), *records = json_object();
    struct reader reader = {.secrets = by_name, .records = records};
    json_t *services = json_object();
    JSON_ARRAY_FOREACH (secret, secrets) {
        static const bool secrets_only[MODEL_KINDS_COUNT] = {[MODEL_KIND_SECRET] = true};
        if (!secrets_only[project_kind(secret)->kind])
            continue;
        json_object_set(by_name, project_name(secret), secret);
        json_object_set_new(records, project_name(secret), records_of(secret));
    }
    JSON_ARRAY_FOREACH (object, objects)
        if (string_equal(project_label(object, COMPOSE_LABEL_PROJECT), project->compose->label) &&
            json_array_size(field_at(object, "metadata.ownerReferences")) == 0 &&
            compose_is_workload(project_kind(object)))
            json_object_set_new(services, compose_base_name(object),
                                read_service(&reader, object, objects));
    *ret_has_references = reader.has_references;
    return services;
}

json_t *values_read(const struct project *project, const json_t *objects, const json_t *secrets)
{
    return read_services(project, objects, secrets, &(bool){false});
}

int values_fetch(const struct project *project, const json_t *objects, json_t **ret_services,
                 struct error *error)
{
    json_auto_t *secrets = json_array();
    bool has_references = false;
    json_decref(read_services(project, objects, NULL, &has_references));
    const int result =
        has_references
            ? project_list_kind(project, model_kind_info(MODEL_KIND_SECRET), secrets, error)
            : 0;
    *ret_services = values_read(project, objects, secrets);
    return result;
}

void values_annotate(json_t *secret, const char *id, json_t *record)
{
    json_auto_t *records = records_of(secret);
    json_object_set(records, id, record);
    MEM_AUTO char *text = json_dump_text(records, JSON_COMPACT | JSON_SORT_KEYS);
    json_auto_t *patch =
        json_pack("{s:{s:{s:s}}}", "metadata", "annotations", VALUES_ANNOTATION, text);
    json_object_update_recursive(secret, patch);
}

/* ---- Lists for the user */

static json_t *member_of(json_t *object, const char *key, json_t *(*create)(void))
{
    if (json_object_get(object, key) == NULL)
        json_object_set_new(object, key, create());
    return json_object_get(object, key);
}

void values_list_add(json_t *list, const char *heading, const char *id, const json_t *record,
                     const char *service)
{
    const json_t *from = field_at(record, "from");
    buf_auto_t title = BUF_INIT;
    buf_append_text(&title, field_at(record, "label") != NULL         ? field_text(record, "label")
                            : string_equal(id, COMPOSE_VALUE_COMMAND) ? "the command"
                                                                      : id);
    if (json_array_size(from) > (json_list_has(from, id) ? 1 : 0)) {
        buf_append_text(&title, " (from ");
        json_list_join(from, NULL, ", ", &title);
        buf_append_byte(&title, ')');
    }
    json_array_append_new(
        member_of(member_of(list, heading, json_object), buf_text(&title), json_array),
        json_string(service));
}

static void print_line(struct cli *cli, const char *text)
{
    buf_auto_t plain = BUF_INIT;
    output_plain(&plain, text);
    fprintf(cli->io.err, "%s\n", buf_text(&plain));
}

void values_list_print(struct cli *cli, json_t *list)
{
    (void)fflush(cli->io.out);
    JSON_OBJECT_FOREACH (heading, titles, list) {
        print_line(cli, heading);
        JSON_OBJECT_FOREACH (title, services, titles) {
            buf_auto_t line = BUF_INIT;
            buf_printf(&line, "  %s in ", title);
            json_list_join(services, NULL, ", ", &line);
            print_line(cli, buf_text(&line));
        }
    }
}

int values_warn_of_loss(const struct project *project, const json_t *deleted, const json_t *objects,
                        struct error *error)
{
    struct project identified = *project;
    json_auto_t *services = values_read(project, deleted, objects), *list = json_object();
    JSON_OBJECT_FOREACH (service, values, services)
        JSON_OBJECT_FOREACH (id, value, values) {
            const char *author = field_text(value, "record.by");
            if (author[0] == '\0')
                continue;
            if (author_identify(&identified, error) < 0)
                return -1;
            json_auto_t *heading = json_sprintf(
                "Warning: this deletes services with secret values that %s has set:", author);
            if (!string_equal(author, identified.author))
                values_list_add(list, json_text(heading), id, field_at(value, "record"), service);
        }
    values_list_print(project->cli, list);
    return 0;
}
