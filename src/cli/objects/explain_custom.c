#include "src/cli/objects/explain_custom.h"

#include <string.h>

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/output/output.h"

/* Returns the schema of the items or values of a list or map, at any depth. */
static json_t *element_of(json_t *schema, struct buf *type)
{
    json_t *items = json_object_get(schema, "items"),
           *values = json_object_get(schema, "additionalProperties");
    if (json_is_object(items) || json_is_object(values)) {
        buf_append_text(type, items != NULL ? "[]" : "map[string]");
        return element_of(items != NULL ? items : values, type);
    }
    const char *name = field_text(schema, "type");
    output_plain(type, name[0] != '\0'                                    ? name
                       : field_true(schema, "x-kubernetes-int-or-string") ? "int-or-string"
                                                                          : "object");
    return schema;
}

static void print_description(const struct cli *cli, const json_t *schema, int indent)
{
    for (const char *text = field_text(schema, "description"); *text != '\0';) {
        buf_auto_t line = BUF_INIT, plain = BUF_INIT;
        buf_append(&line, text, strcspn(text, "\n"));
        output_plain(&plain, buf_text(&line));
        fprintf(cli->io.out, "%*s%s\n", indent, "", buf_text(&plain));
        text += line.size_bytes + (text[line.size_bytes] == '\n');
    }
}

static void print_fields(const struct cli *cli, json_t *schema, bool recursive, int depth)
{
    JSON_OBJECT_FOREACH (name, field, json_object_get(schema, "properties")) {
        buf_auto_t plain = BUF_INIT, type = BUF_INIT;
        json_t *element = element_of(field, &type);
        output_plain(&plain, name);
        fprintf(cli->io.out, "%*s%s%s%s  <%s>%s\n", 2 * depth, "", output_tone(cli, TONE_BOLD),
                buf_text(&plain), output_tone(cli, TONE_NONE), buf_text(&type),
                json_list_has(json_object_get(schema, "required"), name) ? "  required" : "");
        if (recursive)
            print_fields(cli, element, true, depth + 1);
        else
            print_description(cli, field, 2 * depth + 4);
    }
}

static json_t *find_schema(json_t *document, const struct model_kind_info *kind)
{
    JSON_OBJECT_FOREACH (name, schema, field_at(document, "components.schemas")) {
        if (field_find(json_object_get(schema, "x-kubernetes-group-version-kind"), "kind",
                       kind->name) != NULL)
            return schema;
    }
    return NULL;
}

static int print_field(const struct cli *cli, const struct model_kind_info *kind, json_t *schema,
                       char *path, bool recursive, struct error *error)
{
    buf_auto_t type = BUF_INIT;
    const char *last = NULL;
    char *rest = NULL;
    json_t *element = schema;
    for (const char *name = path != NULL ? strtok_r(path, ".", &rest) : NULL;
         name != NULL && schema != NULL; name = strtok_r(NULL, ".", &rest)) {
        schema = json_object_get(json_object_get(element, "properties"), last = name);
        buf_clear(&type);
        element = element_of(schema, &type);
    }
    if (schema != NULL) {
        fprintf(cli->io.out, "KIND:     %s\nVERSION:  %s\n", kind->name, kind->api_version);
        if (last != NULL)
            fprintf(cli->io.out, "FIELD:    %s  <%s>\n", last, buf_text(&type));
        fputs(json_object_get(schema, "description") != NULL ? "\n" : "", cli->io.out);
        print_description(cli, schema, 0);
        fputs(json_object_get(element, "properties") != NULL ? "\nFIELDS\n" : "", cli->io.out);
        print_fields(cli, element, recursive, 1);
    }
    return schema != NULL ? 0
                          : error_set(error, ERROR_NOT_FOUND, "%s has no field '%.100s'",
                                      kind->name, string_or_empty(last));
}

int explain_custom(struct cli *cli, const struct model_kind_info *kind, char *path, bool recursive,
                   struct error *error)
{
    buf_auto_t url = BUF_INIT;
    json_auto_t *document = NULL;
    buf_printf(&url, "/openapi/v3/apis/%s", kind->api_version);
    if (client_get(cli->client, buf_text(&url), &document, error) < 0)
        return -1;
    return print_field(cli, kind, find_schema(document, kind), path, recursive, error);
}
