/* shoal.dev/v1 LoadedImage: maps an image name that no registry has to its manifest. The node that
 * loaded the image, manually or from a pipeline step, writes it (src/loop/loaded.h). */
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "common.h"
#include "spec/pipeline.h"

void spec_loaded_image_key(const char *name, struct spec_key *ret_key)
{
    *ret_key = (struct spec_key){.kind = SPEC_KIND_LOADEDIMAGE};
    (void)snprintf(ret_key->name, sizeof(ret_key->name), "%016llx",
                   (unsigned long long)hash64(name, strlen(name), 0));
}

static const struct spec_column columns[] = {
    {"Image", "string", false, NULL, "image"},
    {"Manifest", "string", false, NULL, "manifest"},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_loadedimage = {
    .kind = SPEC_KIND_LOADEDIMAGE,
    .group = "shoal.dev",
    .version = "v1",
    .api_version = "shoal.dev/v1",
    .name = "LoadedImage",
    .plural = "images",
    .singular = "image",
    .by_group_only = true,
    SPEC_LIST(columns),
};
