/* shoal.dev/v1 LoadedImage: maps the name of an image that is in no registry to its manifest. It is
 * written by the node that loaded the image, manually or from a pipeline step
 * (src/agent/images/loaded_images.h). */
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "src/features/pipelines/model/pipeline.h"
#include "src/model/kinds/common.h"

void model_loaded_image_key(const char *name, struct model_key *ret_key)
{
    *ret_key = (struct model_key){.kind = MODEL_KIND_LOADEDIMAGE};
    TEXT_FORMAT(ret_key->name, "%016llx", (unsigned long long)hash64_string(name, 0));
}

static const struct model_column columns[] = {
    {"Image", "string", false, NULL, "image"},
    {"Manifest", "string", false, NULL, "manifest"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_loadedimage = {
    .kind = MODEL_KIND_LOADEDIMAGE,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "LoadedImage",
    .plural = "images",
    .singular = "image",
    .by_group_only = true,
    MODEL_LIST(columns),
};
