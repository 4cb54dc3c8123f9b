/* Applies a client's selectors and output format: objects, their metadata only, or the
 * meta.k8s.io/v1 Table that kubectl prints. */
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/custom/object.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "model/object/implied_defaults.h"
#include "model/table/column.h"
#include "model/validation/status.h"
#include "src/api/backends/backend.h"
#include "src/api/changes/changes.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/media_types.h"
#include "src/api/resource/resource.h"

#define META_VERSION "meta.k8s.io/v1"
#define PARTIAL_KIND "PartialObjectMetadata"

/* Chooses the first supported form in an Accept header, as in
 * "application/json;as=Table;v=v1;g=meta.k8s.io,application/json". These forms are always JSON,
 * which clients that prefer protobuf also decode. */
static void choose_form(const char *accept, struct view *view)
{
    char range[MEDIA_RANGE_BYTES_MAX];
    while (!view->table && !view->partial && media_range_next(&accept, range)) {
        if (strstr(range, "as=") == NULL && strstr(range, "application/json") != NULL)
            return;
        view->table = media_range_has(range, "v=v1") && media_range_has(range, "as=Table");
        view->partial =
            media_range_has(range, "v=v1") && (media_range_has(range, "as=" PARTIAL_KIND) ||
                                               media_range_has(range, "as=" PARTIAL_KIND "List"));
    }
}

bool view_parse(struct api_request *request, const struct model_kind_info *kind,
                struct view *ret_view)
{
    const char *include = request_query(request, "includeObject");
    struct error error = ERROR_INIT;
    *ret_view = (struct view){
        .kind = kind,
        .objects = include != NULL && string_equal(include, "Object"),
        .no_objects = include != NULL && string_equal(include, "None"),
        .old_version = view_old_version(request, kind),
    };
    choose_form(buf_text(&request->accept), ret_view);
    if (model_query_parse(kind, request_query(request, "labelSelector"),
                          request_query(request, "fieldSelector"), &ret_view->query, &error) == 0)
        return true;
    respond_failure(request, 400, "BadRequest", NULL, "%s", error.message);
    return false;
}

json_t *view_in_version(const struct model_legacy_version *old_version, json_t *item)
{
    if (old_version == NULL)
        return item;
    json_t *copy = json_deep_copy(item);
    json_decref(item);
    old_version->from_current(copy);
    model_status_normalize(old_version->api_version, field_text(copy, "kind"), copy);
    return copy;
}

void view_narrow(const struct view *view, struct resource_path *path)
{
    for (size_t i = 0; i < view->query.fields_count; i++) {
        const struct model_query_term *term = &view->query.fields[i];
        if (string_equal(term->key, "metadata.name") && !term->negated && term->values_count == 1 &&
            (!path->kind->namespaced || path->namespace_name[0] != '\0'))
            path->name = term->values[0];
    }
}

void view_fini(struct view *view)
{
    model_query_fini(&view->query);
}

bool view_is_plain(const struct view *view)
{
    return !view->table && !view->partial && view->old_version == NULL;
}

json_t *view_tree(const struct view *view, struct api *api, struct presented item)
{
    const bool shows_data = !view->table || view->objects;
    const enum presented_part part = shows_data ? PRESENTED_WHOLE : PRESENTED_UNOPENED;
    /* The conversion queue also reads the other fields of a custom object. */
    return presented_tree(
        api, view->kind, item,
        view->partial && !view->table && !view->kind->is_custom ? PRESENTED_METADATA : part);
}

bool view_takes_text(const struct view *view, struct presented item)
{
    return item.text != NULL && view_is_plain(view) && !view->kind->sealed;
}

bool view_matches(const struct view *view, struct presented item)
{
    if (item.text != NULL)
        return model_attributes_match(&view->query, view->kind, item.text->state.attributes);
    return item.tree != NULL && model_query_matches(&view->query, item.tree);
}

struct presented view_select(const struct view *view, struct api *api, struct presented item,
                             uint64_t position)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t attributes = BUF_INIT;
    if (!presented_exists(item))
        return item;
    const char *key = presented_key(view->kind, item, text);
    if (model_query_can_change(&view->query))
        changes_remember(api, view->kind, key,
                         item.text != NULL ? item.text->state
                                           : render_state(view->kind, item.tree, &attributes));
    const struct change *latest = changes_latest_after(api, view->kind, key, position);
    if (latest != NULL) {
        presented_release(item);
        item = (struct presented){
            .tree = changes_rewind(api, view->kind, latest, &view->query, position)};
    }
    if (view_matches(view, item))
        return item;
    presented_release(item);
    return (struct presented){.tree = NULL};
}

/* ---- Tables */

static void add_definition(json_t *definitions, const char *name, const char *type, bool wide)
{
    json_array_append_new(definitions, json_pack("{s:s, s:s%, s:s, s:s, s:i}", "name", name, "type",
                                                 type, strcspn(type, "/"), "format",
                                                 string_equal(name, "Name") ? "name" : "",
                                                 "description", "", "priority", (int)wide));
}

/* Takes ownership of `more`, and returns `list`. */
static json_t *extend(json_t *list, json_t *more)
{
    json_array_extend(list, more);
    json_decref(more);
    return list;
}

json_t *view_columns(const struct view *view)
{
    json_t *definitions = json_array();
    if (!view->kind->unnamed)
        add_definition(definitions, "Name", "string", false);
    if (view->kind->custom != NULL)
        return extend(definitions, model_custom_columns(view->kind->custom));
    for (size_t i = 0; i < view->kind->columns_count; i++)
        add_definition(definitions, view->kind->columns[i].name, view->kind->columns[i].type,
                       view->kind->columns[i].wide);
    return definitions;
}

/* Returns only the metadata, which kubectl needs for namespaces, labels and sorting. */
static json_t *partial(const json_t *item)
{
    json_t *metadata = json_incref(json_object_get(item, "metadata"));
    /* Kubernetes adds this annotation only when it converts a whole DaemonSet. */
    if (json_object_get(json_object_get(metadata, "annotations"),
                        MODEL_ANNOTATION_TEMPLATE_GENERATION) != NULL) {
        json_t *copy = json_deep_copy(metadata),
               *annotations = json_object_get(copy, "annotations");
        json_object_del(annotations, MODEL_ANNOTATION_TEMPLATE_GENERATION);
        if (json_object_size(annotations) == 0)
            json_object_del(copy, "annotations");
        json_decref(metadata);
        metadata = copy;
    }
    return json_pack("{s:s, s:s, s:o}", "kind", PARTIAL_KIND, "apiVersion", META_VERSION,
                     "metadata", metadata);
}

static json_t *value_of(const struct model_column *column, const struct model_cell *cell)
{
    const char *text = buf_text(&cell->text);
    const char *slash = strchr(column->type, '/'), *type = slash != NULL ? slash + 1 : column->type;
    if (string_equal(type, "blank") && string_equal(text, "<none>"))
        return json_string("");
    if (string_equal(type, "integer"))
        return json_integer(strtoll(text, NULL, 10));
    if (string_equal(type, "boolean"))
        return json_boolean(string_equal(text, "true"));
    return json_string(text);
}

static json_t *cells_of(const struct view *view, struct api *api, json_t *item)
{
    wall_ms_t now_wall_ms = api_now(api).wall_ms;
    struct model_cell cell = {.text = BUF_INIT};
    json_t *cells = json_array();
    if (!view->kind->unnamed)
        json_array_append_new(cells, json_string(field_text(item, "metadata.name")));
    if (view->kind->custom != NULL)
        return extend(cells, model_custom_cells(view->kind->custom, item, now_wall_ms));
    for (size_t i = 0; i < view->kind->columns_count; i++) {
        if (!quarantine_is_marked(item))
            model_column_fill(&view->kind->columns[i], item, now_wall_ms, &cell);
        json_array_append_new(cells, value_of(&view->kind->columns[i], &cell));
    }
    buf_fini(&cell.text);
    return cells;
}

static json_t *row_of(const struct view *view, struct api *api, json_t *item)
{
    json_t *row = json_pack("{s:o}", "cells", cells_of(view, api, item));
    if (!view->no_objects)
        json_object_set_new(row, "object", view->objects ? json_incref(item) : partial(item));
    json_decref(item);
    return row;
}

/* ---- Items, lists and bookmarks */

json_t *view_item(const struct view *view, struct api *api, json_t *item)
{
    if (view->table)
        return row_of(view, api, item);
    if (!view->partial)
        return view_in_version(view->old_version, item);
    json_t *metadata = partial(item);
    json_decref(item);
    return metadata;
}

json_t *view_standalone(const struct view *view, struct api *api, json_t *item, bool columns)
{
    if (!view->table)
        return view_item(view, api, item);
    json_t *version = json_incref(field_at(item, "metadata.resourceVersion"));
    return json_pack("{s:s, s:s, s:{s:o}, s:o, s:[o]}", "kind", "Table", "apiVersion", META_VERSION,
                     "metadata", "resourceVersion", version != NULL ? version : json_string(""),
                     "columnDefinitions", columns ? view_columns(view) : json_array(), "rows",
                     view_item(view, api, item));
}

static const char *kind_of(const struct view *view)
{
    return view->table ? "Table" : view->partial ? PARTIAL_KIND : view->kind->name;
}

static const char *api_version_of(const struct view *view)
{
    if (view->table || view->partial)
        return META_VERSION;
    return view->old_version != NULL ? view->old_version->api_version : view->kind->api_version;
}

void view_list_head(const struct view *view, struct api *api, struct buf *text)
{
    const char *own = view->kind->custom != NULL && view_is_plain(view)
                          ? field_text(view->kind->custom->definition->spec, "names.listKind")
                          : NULL;
    buf_printf(text, "{\"kind\":\"%s%s\",\"apiVersion\":\"%s\",", own != NULL ? own : kind_of(view),
               view->table || own != NULL ? "" : "List", api_version_of(view));
    if (!view->table && !view->partial)
        backend_list_fields(api, view->kind, text);
    if (view->table) {
        json_auto_t *columns = view_columns(view);
        buf_append_text(text, "\"columnDefinitions\":");
        model_json_write(columns, text);
        buf_append_byte(text, ',');
    }
    buf_append_text(text, view->table ? "\"rows\":[" : "\"items\":[");
}

/* Removes a member of the JSON object at the end of `text`. */
static void cut_member(struct buf *text, size_t object_offset, const char *key)
{
    const struct bytes value = slice_member(
        (struct bytes){text->data + object_offset, text->size_bytes - object_offset}, key);
    if (value.size_bytes == 0)
        return;
    size_t begin = (size_t)(value.data - text->data) - strlen(key) - strlen("\"\":");
    size_t end = (size_t)(value.data - text->data) + value.size_bytes;
    if (text->data[end] == ',')
        end++;
    else if (text->data[begin - 1] == ',')
        begin--;
    memmove(text->data + begin, text->data + end, text->size_bytes - end + 1); /* With the NUL. */
    text->size_bytes -= end - begin;
}

bool view_list_item(const struct view *view, struct api *api, struct presented item,
                    struct buf *text)
{
    size_t offset = text->size_bytes;
    if (view_takes_text(view, item)) {
        rendered_write(item.text, text);
        presented_release(item);
    } else {
        json_t *tree = view_tree(view, api, item);
        if (tree == NULL)
            return false;
        json_auto_t *shown = view_item(view, api, tree);
        model_json_write(shown, text);
    }
    /* As in Kubernetes, only the list names the type of built-in objects. */
    if (!view->table && !view->partial && !view->kind->is_custom && !text->overflowed) {
        cut_member(text, offset, "apiVersion");
        cut_member(text, offset, "kind");
    }
    return true;
}

json_t *view_bookmark(const struct view *view, uint64_t revision, bool ends_initial_events)
{
    json_t *metadata = json_pack("{s:o}", "resourceVersion", revision_json(revision));
    if (ends_initial_events)
        json_object_set_new(metadata, "annotations",
                            json_pack("{s:s}", "k8s.io/initial-events-end", "true"));
    return json_pack("{s:s, s:s, s:o}", "kind", kind_of(view), "apiVersion", api_version_of(view),
                     "metadata", metadata);
}
