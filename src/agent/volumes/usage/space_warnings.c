#include "src/agent/volumes/usage/space_warnings.h"

#include <inttypes.h>
#include <string.h>

#include "model/units/display.h"

#define ALMOST_FULL_PERCENT 90
/* Names are added up to this length. The rest of a problem's message is for the number of others.
 */
#define NAMES_BYTES_MAX 220

static const char *claim_name(const struct surveyed_volume *volume)
{
    const char *slash = strchr(volume->claim_key, '/');
    return slash != NULL ? slash + 1 : volume->claim_key;
}

enum volume_fill survey_fill_of(const struct surveyed_volume *volume)
{
    const uint64_t used_bytes = volume->used.bytes;
    if (!volume->is_bound || volume->size_bytes == 0)
        return VOLUME_FILL_NORMAL;
    if (used_bytes > volume->size_bytes)
        return VOLUME_FILL_OVER_SIZE;
    /* Deleted files that are still open take space that no walk finds. */
    if (volume->dedicated_free_bytes < space_level_bytes(volume->dedicated_bytes, SPACE_CRITICAL))
        return VOLUME_FILL_ALMOST_FULL;
    return volume->is_enforced && used_bytes >= volume->size_bytes / 100 * ALMOST_FULL_PERCENT
               ? VOLUME_FILL_ALMOST_FULL
               : VOLUME_FILL_NORMAL;
}

/* The message omits the usage, because all nodes would receive each change of it. */
void survey_describe_fill(const struct volume_survey *survey, enum volume_fill fill,
                          struct buf *text)
{
    size_t omitted_count = 0;
    for (size_t i = 0; i < survey->count; i++) {
        const struct surveyed_volume *volume = &survey->volumes[i];
        char size[MODEL_AMOUNT_TEXT_BYTES_MAX];
        buf_auto_t item = BUF_INIT;
        if (survey_fill_of(volume) != fill)
            continue;
        buf_printf(&item, "%sPVC %.150s %s its size of %s", text->size_bytes > 0 ? "; " : "",
                   claim_name(volume), fill == VOLUME_FILL_OVER_SIZE ? "exceeds" : "is close to",
                   model_amount_bytes(volume->size_bytes, size));
        if (text->size_bytes + item.size_bytes <= NAMES_BYTES_MAX)
            buf_append_text(text, buf_text(&item));
        else
            omitted_count++;
    }
    if (omitted_count > 0)
        buf_printf(text, "; and %zu more", omitted_count);
}

/* ---- The disk */

static bool lacks_bytes(const struct volume_survey *survey)
{
    return !space_keeps_bytes(&survey->disk, SPACE_PODS, 0);
}

bool survey_disk_is_low(const struct volume_survey *survey)
{
    return survey->disk.total_bytes > 0 &&
           (lacks_bytes(survey) || !space_keeps_files(&survey->disk, SPACE_CRITICAL));
}

static uint64_t excess_bytes_of(const struct surveyed_volume *volume)
{
    const uint64_t allowed_bytes = volume->is_bound ? volume->size_bytes : 0;
    const uint64_t used_bytes = volume->used.bytes;
    return used_bytes > allowed_bytes ? used_bytes - allowed_bytes : 0;
}

uint64_t survey_excess_bytes(const struct volume_survey *survey)
{
    uint64_t excess_bytes = survey->trash.bytes;
    for (size_t i = 0; i < survey->count; i++)
        excess_bytes += excess_bytes_of(&survey->volumes[i]);
    return excess_bytes;
}

/* Returns the amount of the resource that the disk lacks. */
static uint64_t amount_of(const struct volume_survey *survey, const struct dirtree_size *size)
{
    return lacks_bytes(survey) ? size->bytes : size->files_count;
}

static uint64_t amount_on_host(const struct volume_survey *survey,
                               const struct surveyed_volume *volume)
{
    const struct dirtree_size image = {.bytes = volume->dedicated_bytes - volume->trimmed_bytes,
                                       .files_count = 1};
    return amount_of(survey, volume->dedicated_bytes > 0 ? &image : &volume->used);
}

static void add_consumer(const struct volume_survey *survey, const char *what, const char *name,
                         uint64_t amount, struct buf *text)
{
    char bytes[MODEL_AMOUNT_TEXT_BYTES_MAX];
    const uint64_t total =
        lacks_bytes(survey) ? survey->disk.total_bytes : survey->disk.total_files;
    if (amount <= total / 100)
        return;
    if (lacks_bytes(survey))
        buf_printf(text, "; %s in %s%.100s", model_amount_bytes(amount, bytes), what, name);
    else
        buf_printf(text, "; %" PRIu64 " files in %s%.100s", amount, what, name);
}

void survey_describe_disk(const struct volume_survey *survey, struct buf *text)
{
    const uint64_t reserve = lacks_bytes(survey)
                                 ? space_level_bytes(survey->disk.total_bytes, SPACE_PODS)
                                 : space_level_files(survey->disk.total_files, SPACE_PODS);
    const uint64_t all = amount_of(survey, &survey->all), trash = amount_of(survey, &survey->trash);
    const struct surveyed_volume *blamed = NULL;
    uint64_t most = 0, data = 0;
    if (!survey_disk_is_low(survey) || all < reserve)
        return;
    for (size_t i = 0; i < survey->count; i++) {
        const struct surveyed_volume *volume = &survey->volumes[i];
        const uint64_t amount = amount_on_host(survey, volume);
        /* Usage above the requested size counts twice when choosing the volume to blame. */
        const uint64_t weight = amount + (lacks_bytes(survey) ? excess_bytes_of(volume) : 0);
        data += amount;
        blamed = weight > most ? volume : blamed;
        most = weight > most ? weight : most;
    }
    const uint64_t largest = blamed != NULL ? amount_on_host(survey, blamed) : 0;
    buf_append_text(text, lacks_bytes(survey) ? "the disk of the volumes is almost full"
                                              : "the disk of the volumes is low on inodes");
    if (blamed != NULL)
        add_consumer(survey, blamed->is_bound ? "PVC " : "the unused volume ",
                     blamed->is_bound ? claim_name(blamed) : blamed->name, largest, text);
    add_consumer(survey, "other volumes", "", data - largest, text);
    add_consumer(survey, "the trash", "", trash, text);
    add_consumer(survey, "replicas and snapshots", "", all > data + trash ? all - data - trash : 0,
                 text);
}
