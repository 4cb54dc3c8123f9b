/* Connects `shoal image build` to the image builder. */
#include "build/build.h"

#include "cmd_internal.h"

int image_build(const struct cli_build *build, struct error *error)
{
    const struct build_options options = {
        .directory = build->directory,
        .file = build->file,
        .tags = build->tags,
        .tags_count = build->tags_count,
        .target = build->target,
        .arguments = json_object_get(build->inputs, "arguments"),
        .labels = json_object_get(build->inputs, "labels"),
        .secrets = json_object_get(build->inputs, "secrets"),
        .without_cache = build->no_cache,
        .quiet = build->quiet,
        .data_dir = build->data_dir,
        .out = build->out,
        .context = build->context,
        .pull = build->pull,
        .load = build->load,
    };
    return build_image(&options, error);
}
