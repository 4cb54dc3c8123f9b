/* Describes how to build the image of a service. */
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

static json_t *build_secrets(struct service *service, const json_t *references)
{
    json_t *declared = json_object_get(service->conversion->project->model, "secrets");
    json_t *secrets = json_object();
    JSON_ARRAY_FOREACH (reference, references) {
        const char *key = field_text(reference, "source");
        buf_auto_t content = BUF_INIT;
        if (copies_content(service->source, json_object_get(declared, key),
                           SECTION_PATH("secrets", key), &content))
            put(secrets, has_key(reference, "target") ? field_text(reference, "target") : key,
                copies_encode(bytes_of_buf(&content)));
    }
    return secrets;
}

static json_t *map_or_empty(struct compose_source *source, const json_t *build, const char *key)
{
    return has_key(build, key) ? json_object_get(build, key) : source_keep(source, json_object());
}

static const char *text_or_null(const json_t *build, const char *key)
{
    return json_string_value(json_object_get(build, key));
}

void service_build(struct service *service, json_t *value, const struct model_path *path)
{
    struct compose_source *source = service->source;
    const char *dockerfile = field_text(value, "dockerfile");
    struct compose_build build = {
        .context = field_text(value, "context"),
        .dockerfile_inline = text_or_null(value, "dockerfile_inline"),
        .target = text_or_null(value, "target"),
        .tags = source_keep(source, json_pack("[s]", field_text(service->container, "image"))),
        .args = map_or_empty(source, value, "args"),
        .labels = map_or_empty(source, value, "labels"),
        .secrets = source_keep(source, build_secrets(service, json_object_get(value, "secrets"))),
        .no_cache = has_key(value, "no_cache") || has_key(value, "no_cache_filter"),
        .pulls = field_true(value, "pull"),
        .always = text_is(service->model, "pull_policy", "build")};
    if (path_is_remote(build.context))
        source_error(source, MODEL_PATH_KEY(path, "context"),
                     "must be a local directory; clone the repository first");
    if (build.dockerfile_inline == NULL)
        build.dockerfile = json_text(
            source_keep(source, path_absolute(source, build.context,
                                              dockerfile[0] != '\0' ? dockerfile : "Dockerfile")));
    json_array_extend(build.tags, json_object_get(value, "tags"));
    service->result->build = mem_dup(&build, sizeof(build));
}
