/* Conversions for which a request about one object waits. Their results last as long as the
 * request, so nothing is cached between requests. */
#include "base/array.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/api/custom/conversion.h"
#include "src/api/custom/definitions.h"
#include "src/api/write/stages.h"

json_t *conversion_failure_status(const char *failure)
{
    return json_pack("{s:s, s:s, s:{}, s:s, s:o, s:i}", "kind", "Status", "apiVersion", "v1",
                     "metadata", "status", "Failure", "message",
                     present_text(bytes_of_string(failure)), "code", 500);
}

void conversion_respond_failure(struct api_request *request, const char *failure)
{
    respond_json(request, 500, conversion_failure_status(failure));
}

/* ---- For writes */

/* Only these parts of the metadata can affect a conversion. Others, such as the times in
 * managedFields, differ each time that a stage runs. */
static json_t *conversion_input(const struct model_kind_info *kind, json_t *object)
{
    json_t *content = json_copy(object);
    json_object_set_new(
        content, "metadata",
        json_pack("[s, s, O?, O?]", kind->api_version, field_text(object, "metadata.name"),
                  field_at(object, "metadata.labels"), field_at(object, "metadata.annotations")));
    return content;
}

/* Returns a copy of `converted` with the current metadata of `object`. */
static json_t *with_metadata_of(const json_t *object, const json_t *converted)
{
    json_t *result = model_json_copy(converted);
    json_t *metadata = model_json_copy(json_object_get(object, "metadata"));
    conversion_copy_metadata(converted, metadata);
    json_object_set_new(result, "metadata", metadata);
    return result;
}

void conversion_copy_metadata(const json_t *converted, json_t *metadata)
{
    static const char *const names[] = {"labels", "annotations"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        json_object_del(metadata, names[i]);
        json_object_set_new(
            metadata, names[i],
            model_json_copy(json_object_get(json_object_get(converted, "metadata"), names[i])));
    }
}

/* Leaves `*object` as it is unless the conversion succeeds. */
static void convert(struct converter *converter, const struct model_kind_info *kind,
                    json_t **object)
{
    struct api_request *request = converter->request;
    if (converter->waits || converter->failure != NULL)
        return;
    if (!conversion_is_needed(kind, *object)) {
        *object = custom_in_version(request->api, kind, *object);
        return;
    }
    /* The caller continues after a need, and may change the object. */
    const struct write_question question = {.object = model_json_copy(*object), .kind = kind};
    const json_t *answer = write_ask(request->write, WRITE_NEEDS_CONVERSION, question,
                                     conversion_input(kind, *object));
    json_decref(question.object);
    converter->failure = json_is_string(answer) ? json_text(answer) : NULL;
    converter->waits = answer == NULL;
    if (json_is_object(answer))
        (void)write_keep(object, with_metadata_of(*object, answer));
}

static void convert_for_model(struct model_converter *model, const char *api_version,
                              json_t **object)
{
    struct converter *converter = (struct converter *)model;
    const struct model_custom_version *version =
        model_definition_api_version(converter->kind->custom->definition, api_version);
    if (version != NULL)
        convert(converter, &version->info, object);
}

void converter_init(struct api_request *request, const struct model_kind_info *kind,
                    struct converter *ret_converter)
{
    *ret_converter =
        (struct converter){.model.convert = convert_for_model, .request = request, .kind = kind};
}

bool converter_succeeded(const struct converter *converter)
{
    if (converter->failure != NULL)
        conversion_respond_failure(converter->request, converter->failure);
    return !converter->waits && converter->failure == NULL;
}

bool conversion_require(struct api_request *request, const struct model_kind_info *kind,
                        json_t **object)
{
    struct converter converter;
    converter_init(request, kind, &converter);
    convert(&converter, kind, object);
    return converter_succeeded(&converter);
}

/* ---- Responses */

struct response {
    struct api_request *request;
    struct conversion *conversion;
    int status;
    void (*send)(struct api_request *request, int status, json_t *object);
};

static void response_cancel(void *state)
{
    struct response *response = state;
    conversion_cancel(response->conversion);
}

static void on_converted(void *user, json_t *objects, const char *failure)
{
    const struct response response = *(struct response *)user;
    ((struct response *)user)->conversion = NULL;
    if (objects != NULL)
        response.send(response.request, response.status, json_incref(json_array_get(objects, 0)));
    else
        conversion_respond_failure(response.request, failure);
}

void conversion_respond(struct api_request *request, const struct model_kind_info *kind, int status,
                        json_t *object,
                        void (*send)(struct api_request *request, int status, json_t *object))
{
    if (!conversion_is_needed(kind, object)) {
        send(request, status, object);
        return;
    }
    struct response *response =
        request_suspend(request, sizeof(*response), (struct pending){.release = response_cancel});
    json_auto_t *objects = json_pack("[o]", object);
    *response = (struct response){request,
                                  conversion_start(request->api, access_tenant(request), kind,
                                                   objects, on_converted, response),
                                  status, send};
}
