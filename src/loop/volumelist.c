#include "volumelist.h"

#include "agent_internal.h"
#include "base/assert.h"
#include "base/memory.h"
#include "spec/field.h"
#include "spec/when.h"
#include "volume/import.h"
#include "volume/manifest.h"
#include "volume/volume.h"
#include "volumereview.h"
#include "volumesend.h"

/* Time limit for all volumes together. The node that collects the responses waits 1.5 s. */
#define MEASURE_MS_MAX 800

struct volumelist {
    uv_work_t work;
    struct agent *agent;
    boot_ms_t until_boot_ms;
    json_t *volumes, *discarded;
    uint64_t available_bytes;
    void (*done)(void *user, json_t *volumes);
    void *user;
};

/* ---- in the worker */

/* Each volume gets half of the remaining time, so that a large one does not starve the others. */
static json_t *add(const struct volumelist *volumelist, json_t *list, const char *name,
                   uint64_t since_seconds, struct bytes about)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    uint32_t left_ms = now_boot_ms + 2 < volumelist->until_boot_ms
                           ? (uint32_t)(volumelist->until_boot_ms - now_boot_ms) / 2
                           : 1;
    const struct dirtree_size size =
        volume_measure(volumelist->agent->options->data_dir, name, since_seconds, left_ms);
    struct volume_manifest manifest;
    volume_manifest_decode(about, &manifest);
    json_t *item = json_pack("{s:s, s:s, s:s, s:I, s:b}", "name", name, "claim", manifest.claim,
                             "size", manifest.size, "bytes", (json_int_t)size.bytes, "incomplete",
                             (int)size.is_incomplete);
    (void)json_array_append_new(list, item);
    return item;
}

static bool add_volume(void *context, const char *name, struct bytes about)
{
    const struct volumelist *volumelist = context;
    struct buf path = BUF_INIT;
    if (volume_find(volumelist->agent->options->data_dir, name, &path))
        (void)add(volumelist, volumelist->volumes, name, 0, about);
    buf_fini(&path);
    return true;
}

static void add_discarded(void *context, const char *name, uint64_t since_seconds,
                          struct bytes about)
{
    const struct volumelist *volumelist = context;
    char since[WHEN_TEXT_BYTES_MAX];
    json_t *item = add(volumelist, volumelist->discarded, name, since_seconds, about);
    (void)json_object_set_new(item, "since", json_string(when_format(since_seconds * 1000, since)));
}

static void work(uv_work_t *request)
{
    struct volumelist *volumelist = request->data;
    const char *data_dir = volumelist->agent->options->data_dir;
    struct error ignored = ERROR_INIT; /* Unreadable volumes are omitted. */
    (void)volume_each(data_dir, add_volume, volumelist, &ignored);
    volumelist->available_bytes = volume_available_bytes(data_dir);
    (void)volume_each_discarded(data_dir, add_discarded, volumelist, &ignored);
}

/* ---- on the event loop */

/* Returns false if the volume was deleted after it was measured, which happens right after a move.
 * Existence is checked last, because the receipt is deleted with the volume. */
static bool add_state(const struct agent *agent, json_t *volume)
{
    struct buf path = BUF_INIT;
    volumereview_describe(agent, field_text(volume, "name"), volume);
    if (volumesend_has_moved(agent, field_text(volume, "name")))
        (void)json_object_set_new(volume, "state", json_string("Moved"));
    bool exists = volume_find(agent->options->data_dir, field_text(volume, "name"), &path);
    buf_fini(&path);
    return exists;
}

static void on_worked(uv_work_t *request, int status)
{
    struct volumelist *volumelist = request->data;
    (void)status;
    for (size_t i = json_array_size(volumelist->volumes); i > 0; i--)
        if (!add_state(volumelist->agent, json_array_get(volumelist->volumes, i - 1)))
            (void)json_array_remove(volumelist->volumes, i - 1);
    volumelist->done(volumelist->user,
                     json_pack("{s:s, s:o, s:o, s:I}", "node", volumelist->agent->name, "volumes",
                               volumelist->volumes, "discarded", volumelist->discarded,
                               "availableBytes", (json_int_t)volumelist->available_bytes));
    mem_free(volumelist);
}

void volumelist_begin(void *context, void (*done)(void *user, json_t *volumes), void *user)
{
    struct agent *agent = context;
    struct volumelist *volumelist = MEM_NEW(struct volumelist);
    *volumelist = (struct volumelist){.agent = agent,
                                      .until_boot_ms = agent_now().boot_ms + MEASURE_MS_MAX,
                                      .volumes = json_array(),
                                      .discarded = json_array(),
                                      .done = done,
                                      .user = user};
    volumelist->work.data = volumelist;
    ASSERT(uv_queue_work(agent->loop, &volumelist->work, work, on_worked) == 0);
}
