/* Computes a step's cache key, a digest of everything that its layer depends on. */
#include <stdlib.h>
#include <string.h>

#include "build_internal.h"

static void add_text(struct digest *digest, const char *text)
{
    digest_add(digest, text != NULL ? text : "\1", text != NULL ? strlen(text) + 1 : 2);
}

static void add_json(struct digest *digest, const json_t *json)
{
    char *text = json != NULL ? json_dumps(json, JSON_COMPACT) : NULL;
    add_text(digest, text);
    free(text);
}

static int add_sources(struct digest *digest, const struct step *step, const struct source *source,
                       struct error *error)
{
    struct image_strings paths = {.items = NULL};
    int result = 0;
    for (size_t i = 0; result == 0 && i < step->sources.count; i++)
        result = source_find(source, step->sources.items[i], &paths, error);
    for (size_t i = 0; result == 0 && i < paths.count; i++) {
        const char *slash = strrchr(paths.items[i], '/');
        add_text(digest, slash != NULL ? slash + 1 : paths.items[i]);
        result = source_hash(source, paths.items[i], digest, error);
    }
    image_strings_fini(&paths);
    return result;
}

int step_key(const struct stage *stage, const struct step *step, const struct source *source,
             char key[static IMAGE_DIGEST_BYTES_MAX], struct error *error)
{
    char text[64];
    struct digest *digest = digest_new();
    (void)snprintf(text, sizeof(text), "1 %d %d %d %ld", step->kind, step->instruction->verb,
                   step->no_network, step->mode);
    add_text(digest, text);
    add_text(digest, stage->tree.chain);
    add_json(digest, step->argv);
    add_json(digest, step->env);
    add_json(digest, step->mounts);
    add_text(digest, step->directory);
    add_text(digest, step->user);
    add_text(digest, step->target);
    add_text(digest, step->owner);
    for (size_t i = 0; i < step->instruction->heredocs_count && step->heredocs != NULL; i++) {
        add_text(digest, step->instruction->heredocs[i].name);
        add_text(digest, step->heredocs[i]);
    }
    int result = step->kind == STEP_COPY ? add_sources(digest, step, source, error) : 0;
    digest_take(digest, key);
    digest_free(digest);
    return result;
}
