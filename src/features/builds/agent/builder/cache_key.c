/* Computes a step's cache key, a digest of everything that its layer depends on. As in BuildKit,
 * that excludes secrets, proxy settings and the contents of cache mounts. */
#include <stdlib.h>
#include <string.h>

#include "base/json/dump.h"
#include "base/text.h"
#include "src/features/builds/agent/builder/files.h"

static void add_text(struct digest *digest, const char *text)
{
    digest_add(digest, text != NULL ? text : "\1", text != NULL ? strlen(text) + 1 : 2);
}

static void add_json(struct digest *digest, const json_t *json)
{
    char *text = json != NULL ? json_dump_text(json, JSON_COMPACT) : NULL;
    add_text(digest, text);
    free(text);
}

static int add_match(void *context, const struct input_match *match, struct error *error)
{
    add_text(context, match->name);
    add_text(context, match->may_unpack ? "unpack" : "copy");
    return source_hash(match->source, match->path, context, error);
}

static int add_mount(struct digest *digest, const struct build *build,
                     const struct step_mount *mount, struct error *error)
{
    char text[96];
    TEXT_FORMAT(text, "%d %d %u %u %o %ju", mount->type, mount->is_read_only, mount->uid,
                mount->gid, mount->mode, (uintmax_t)mount->size_bytes);
    add_text(digest, text);
    add_text(digest, mount->target);
    add_text(digest, mount->source);
    add_text(digest, mount->id);
    add_text(digest, mount->variable);
    /* The key omits the secret itself, so only the secret's owner may get this layer. */
    if (mount->type == MOUNT_SECRET)
        add_text(digest, build->options->namespace_name);
    if (mount->origin != NULL)
        add_text(digest, mount->origin->chain);
    else if (mount->type == MOUNT_BIND)
        return source_hash(&build->context, mount->source, digest, error);
    return 0;
}

int step_key(const struct stage *stage, const struct inputs *inputs,
             char key[static IMAGE_DIGEST_BYTES_MAX], struct error *error)
{
    char text[64];
    const struct step *step = inputs->step;
    struct digest *digest = digest_new();
    int result = 0;
    TEXT_FORMAT(text, "2 %d %d %d", step->kind, step->no_network, step->unpacks_downloads);
    add_text(digest, text);
    add_text(digest, stage->tree.chain);
    add_json(digest, step->argv);
    add_json(digest, step->env);
    add_text(digest, step->directory);
    add_text(digest, step->user);
    add_text(digest, step->target);
    add_text(digest, step->mode);
    add_text(digest, step->checksum);
    for (size_t i = 0; result == 0 && i < step->mounts_count; i++)
        result = add_mount(digest, inputs->build, &step->mounts[i], error);
    if (step->checksum != NULL)
        add_text(digest, step->inputs[0].name);
    else if (result == 0)
        result = inputs_each(inputs, add_match, digest, error);
    digest_take(digest, key);
    digest_free(digest);
    return result;
}
