/* Checks the layers of stored images in the background, and repairs them (docs/adr/0268). */
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/repair.h"
#include "image/shared_digest.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/fetch.h"
#include "src/agent/images/images.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/jobs.h"

#define SCRUB_FIRST_MS ((uint64_t)3600 * 1000)
#define SCRUB_ALL_MS   (24 * SCRUB_FIRST_MS)
/* Bounds the reads that failing containers cause, and the retries of a failed repair. */
#define SCRUB_AGAIN_MS ((uint64_t)600 * 1000)
/* An image is checked again only after this multiple of the time that the checks took. */
#define SCRUB_REST_FACTOR 20

struct scrub {
    struct agent *agent;
    boot_ms_t all_boot_ms, again_boot_ms, started_boot_ms;
    struct image_strings suspects, recent;
    bool is_running;
    /* The job owns the following. */
    struct image_strings batch;
    bool checks_all;
    size_t repaired_count;
    struct error error;
    struct image_progress progress;
};

static void find_loaded(void *owner, void *argument)
{
    struct fetch_request *request = argument;
    struct image_reference reference;
    if (image_reference_parse(request->image, &reference, &ERROR_INIT) == 0)
        (void)loaded_find(owner, &reference, &request->loaded);
}

/* The pinned digest keeps the image's tag and its scope as they are. An image that has no name, or
 * needs a Secret, is left to the pull of the next pod that uses it. */
static int repair_image(struct scrub *scrub, const struct image_summary *image,
                        const struct image_known *known, struct error *error)
{
    struct agent *agent = scrub->agent;
    struct peers_progress peers = {.node = 0};
    if (image_store_repair(agent->image_store, image->manifest_digest, &scrub->progress, error) ==
        0)
        return 0;
    if (error->code != ERROR_NOT_FOUND || image->references.count == 0 || image->pins_count == 0)
        return -1;
    struct fetch_request request = {.image = image->references.items[0], .secrets = ""};
    ARRAY_COPY(request.pinned_digest, image_shared_digest(known));
    jobs_call(agent->jobs, find_loaded, &request);
    if (!known->is_pulled && !string_equal(request.loaded.digest, request.pinned_digest))
        return -1;
    *error = ERROR_INIT;
    return fetch_image(agent, &request, &scrub->progress, &peers, error);
}

static void scrub_images(void *context)
{
    struct scrub *scrub = context;
    struct image_store *store = scrub->agent->image_store;
    struct image_strings checked = {.items = NULL};
    struct image_list list;
    image_store_list(store, &list);
    for (size_t i = 0; i < list.count && !atomic_load(&scrub->progress.cancelled); i++) {
        const struct image_summary *image = &list.items[i];
        struct image_reference reference;
        struct image_known known;
        struct error error = ERROR_INIT;
        if (image_reference_parse(image->manifest_digest, &reference, &error) < 0 ||
            !image_store_has(store, &reference, &known))
            continue;
        if (scrub->checks_all || image_strings_contain(&scrub->batch, image_shared_digest(&known)))
            image_store_check(store, &reference, IMAGE_CHECK_ALL, &checked,
                              &scrub->progress.cancelled);
        if (image_store_has_layers(store, &reference, &known))
            continue;
        if (repair_image(scrub, image, &known, &error) == 0)
            scrub->repaired_count++;
        else
            error_set(&scrub->error, error.code, "image %s: %s", image->id, error.message);
    }
    image_strings_fini(&checked);
    image_list_fini(&list);
}

static void on_scrubbed(void *context)
{
    struct scrub *scrub = context;
    scrub->is_running = false;
    scrub->again_boot_ms += SCRUB_REST_FACTOR * (agent_now().boot_ms - scrub->started_boot_ms);
    if (scrub->agent->closing)
        return;
    if (scrub->error.code != ERROR_NONE)
        agent_warn("cannot repair a damaged layer of %s", scrub->error.message);
    if (scrub->repaired_count == 0)
        return;
    agent_warn("replaced damaged image layers (images: %zu); check the disk",
               scrub->repaired_count);
    agent_due(scrub->agent, WORK_WAITING_PODS);
}

static void start_scrub(struct scrub *scrub)
{
    image_strings_fini(&scrub->batch);
    scrub->batch = scrub->suspects;
    scrub->suspects = (struct image_strings){.items = NULL};
    scrub->started_boot_ms = agent_now().boot_ms;
    scrub->repaired_count = 0;
    scrub->error = ERROR_INIT;
    scrub->is_running = jobs_start(scrub->agent->jobs, scrub_images, on_scrubbed, scrub);
}

void scrub_run(struct agent *agent)
{
    struct scrub *scrub = agent->images->scrub;
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (scrub->is_running || agent->closing)
        return;
    const bool is_again = now_boot_ms >= scrub->again_boot_ms;
    if (is_again) {
        scrub->again_boot_ms = now_boot_ms + SCRUB_AGAIN_MS;
        image_strings_fini(&scrub->recent);
    }
    scrub->checks_all = now_boot_ms >= scrub->all_boot_ms;
    if (scrub->checks_all)
        scrub->all_boot_ms = now_boot_ms + SCRUB_ALL_MS;
    if (scrub->checks_all || scrub->suspects.count > 0 ||
        (is_again && scrub->error.code != ERROR_NONE))
        start_scrub(scrub);
}

void scrub_suspect(struct agent *agent, const char *digest)
{
    struct scrub *scrub = agent->images->scrub;
    if (scrub == NULL || image_strings_contain(&scrub->recent, digest))
        return;
    image_strings_add(&scrub->recent, digest);
    image_strings_add(&scrub->suspects, digest);
}

void scrub_open(struct agent *agent)
{
    struct scrub *scrub = agent->images->scrub = MEM_NEW(struct scrub);
    scrub->agent = agent;
    scrub->all_boot_ms = agent_now().boot_ms + SCRUB_FIRST_MS;
    start_scrub(scrub); /* Opening the store may have set layers aside. */
}

void scrub_close(struct agent *agent)
{
    if (agent->images->scrub != NULL)
        atomic_store(&agent->images->scrub->progress.cancelled, true);
}

void scrub_free(struct agent *agent)
{
    struct scrub *scrub = agent->images->scrub;
    if (scrub == NULL)
        return;
    image_strings_fini(&scrub->suspects);
    image_strings_fini(&scrub->recent);
    image_strings_fini(&scrub->batch);
    mem_free(scrub);
}
