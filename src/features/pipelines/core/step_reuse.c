#include "src/features/pipelines/core/step_reuse.h"

#include <string.h>

#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/kube/shoal.h"
#include "model/object/owner.h"
#include "src/core/controllers/control_internal.h"
#include "src/features/pipelines/model/pipeline.h"

/* ---- Files */

/* Returns the object for the image that holds the pipeline step's output files, or NULL. A step can
 * report any string as its digest, and so reach the key of any image. Its run must not come to own
 * that image, which would be deleted with it. */
static const struct store_object *files_of(const struct store *store, const struct model_key *run,
                                           const struct kube_pipeline_step_status *step)
{
    const char *digest = model_pairs_text(&step->outputs, MODEL_FILES_OUTPUT);
    char name[MODEL_FILES_IMAGE_BYTES_MAX];
    struct model_key key;
    if (digest[0] == '\0')
        return NULL;
    model_files_image(run->namespace_name, digest, name);
    model_loaded_image_key(name, &key);
    const struct store_object *files = store_object(store, MODEL_KEY_TEXT(&key));
    return files != NULL && string_equal(KUBE_OF(loaded_image, files)->image, name) ? files : NULL;
}

void reuse_own_files(const struct store *store, const struct object_writer *writer,
                     const struct model_key *run, const uint8_t run_uid[static 16],
                     const struct kube_pipeline_run_status *status)
{
    KUBE_FOREACH (step, status->steps) {
        const struct store_object *files = files_of(store, run, step);
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        if (files == NULL || model_is_owned_by(files->body, run_uid))
            continue;
        TEXT_COPY(key, files->key);
        object_own(writer, key, true);
    }
}

/* ---- Steps */

static bool is_reusable(const struct store *store, const struct model_key *run,
                        const struct kube_pipeline_step_status *step)
{
    return step->phase == KUBE_STEP_PHASE_SUCCEEDED &&
           (model_pairs_text(&step->outputs, MODEL_FILES_OUTPUT)[0] == '\0' ||
            files_of(store, run, step) != NULL);
}

/* Extracts the run's name from a progress object name such as "one.ddbf5a0e-...". */
static json_t *name_of(const struct store_object *progress)
{
    const char *name = model_key_name(progress->key);
    return json_stringn(name, (size_t)(strrchr(name, '.') - name));
}

/* A substring search that avoids decoding the many statuses without a matching step. */
static bool mentions(struct bytes body, const char *text)
{
    size_t chars = strlen(text);
    const uint8_t *at = body.data, *end = body.data + body.size_bytes;
    while ((size_t)(end - at) >= chars && (at = memchr(at, text[0], (size_t)(end - at))) != NULL) {
        if ((size_t)(end - at) >= chars && memcmp(at, text, chars) == 0)
            return true;
        at++;
    }
    return false;
}

json_t *reuse_step(const struct store *store, const struct model_key *run, const char *digest)
{
    const struct store_object *newest = NULL;
    const struct kube_pipeline_step_status *found = NULL;
    STORE_OBJECTS_FOREACH (progress, store,
                           MODEL_KEY_PREFIX(&model_kind_pipelinerunprogress, run->namespace_name)) {
        if ((newest != NULL && progress->created_wall_ms < newest->created_wall_ms) ||
            !mentions(progress->body, digest))
            continue;
        KUBE_FOREACH (step, KUBE_OF(pipeline_run_progress, progress)->status->steps)
            if (string_equal(step->digest, digest) && is_reusable(store, run, step)) {
                found = step;
                newest = progress;
            }
    }
    if (found == NULL)
        return NULL;
    json_t *taken = slice_parse(found->json);
    json_object_del(taken, "name");
    json_object_del(taken, "job");
    if (found->reused[0] == '\0')
        json_object_set_new(taken, "reused", name_of(newest));
    return taken;
}
