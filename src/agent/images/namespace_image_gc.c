/* Garbage collects the images of namespaces (namespace_images.h). */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "image/digest.h"
#include "image/store.h"
#include "model/kind.h"
#include "model/kube/shoal.h"
#include "model/object/namespace.h"
#include "model/object/workspace.h"
#include "shoal/deleted_version.h"
#include "shoal/finished.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/digest_ranking.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/images/namespace_images.h"
#include "src/agent/images/prune.h"

#define OBJECTS_INTERVAL_MS 60000
/* An image keeps its object for this long, because its tag or its workload may be on the way. */
#define OBJECT_NEW_MS 600000
/* The images whose use is checked in one run. A check reads all workloads of the namespace. */
#define CHECKS_MAX 8
/* Time for a partition to heal or for objects to be restored. No object is collected while a node
 * has been unreachable for less than this, and no copy expires this soon after losing its object.
 */
#define RECOVERY_MS ((uint64_t)24 * 3600 * 1000)

/* Stored images without an object are the build cache. Each node keeps the newest of each namespace
 * within these limits. */
#define CACHE_COUNT_MAX 32
#define CACHE_BYTES_MAX ((uint64_t)20 << 30)
#define CACHE_S_MAX     ((uint64_t)7 * 24 * 3600)
#define CACHE_NEW_S     120 /* A younger image may be about to get its object. */

/* ---- Objects */

struct search {
    struct agent *agent;
    const char *digest;
    const char *removed_tag;
    bool found;
};

static void check_tag(void *context, const struct loaded_image *image)
{
    struct search *search = context;
    search->found =
        search->found || (image->is_tag && string_equal(image->digest, search->digest) &&
                          !string_equal(image->name, search->removed_tag));
}

static bool check_text(struct search *search, struct bytes text)
{
    const char *hex = digest_hex(search->digest); /* The stored name lacks the algorithm. */
    search->found = search->found || (text.size_bytes > 0 &&
                                      memmem(text.data, text.size_bytes, hex, strlen(hex)) != NULL);
    return !search->found;
}

/* The Job of `shoal run` stays for its log and its results, but nothing starts it again. */
static bool is_ended_run(const struct agent *agent, const struct store_object *object)
{
    return core_job_has_ended(agent->core, object->uid) &&
           model_pairs_get(&KUBE_METADATA(object)->labels, MODEL_LABEL_RUN_JOB) != NULL;
}

static void check_object(struct search *search, const struct store_object *object)
{
    if (!is_ended_run(search->agent, object) && check_text(search, object->body))
        STORE_ASSIGNMENTS_FOREACH (pod, core_store(search->agent->core),
                                   .workload_uid = object->uid)
            for (size_t i = 0; i < pod->containers_count; i++)
                if (!check_text(search, pod->containers[i].image_id))
                    return;
}

static bool has_tag(struct search *search, const char *namespace_name)
{
    loaded_each_in(search->agent, namespace_name, check_tag, search);
    return search->found;
}

/* Looks for the digest in workloads, in their revisions and in the status of their pods. */
static bool is_used(struct search *search, const char *namespace_name)
{
    for (int kind = 0; kind < MODEL_KINDS_COUNT && !search->found; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        if (!info->namespaced || info->sealed)
            continue;
        CORE_OBJECTS_FOREACH (object, search->agent->core, MODEL_KEY_PREFIX(info, namespace_name),
                              .is_raw = true) {
            /* `shoal rollback` can bring back a Job or a removed service, which only the ConfigMap
             * of a revision names. */
            if (!info->holds_data)
                check_object(search, object);
            else if (strstr(object->key, "-revision-") != NULL)
                (void)check_text(search, object->body);
            if (search->found)
                break;
        }
    }
    return search->found;
}

static void on_deleted(void *user, enum error_code code, const char *message, struct bytes object)
{
    if (code != ERROR_NONE && code != ERROR_NOT_FOUND)
        agent_warn("cannot delete an unused image: %s", message);
}

bool namespace_gc_is_needed(struct agent *agent, const char *namespace_name, const char *digest,
                            const char *removed_tag)
{
    struct search search = {.agent = agent, .digest = digest, .removed_tag = removed_tag};
    return has_tag(&search, namespace_name) || is_used(&search, namespace_name);
}

void namespace_gc_release(struct agent *agent, const char *namespace_name, const char *digest,
                          const char *removed_tag)
{
    char name[IMAGE_REFERENCE_BYTES_MAX];
    struct image_reference reference;
    struct error ignored = ERROR_INIT;
    if (!namespace_gc_is_needed(agent, namespace_name, digest, removed_tag) &&
        image_reference_parse(image_namespace_name(namespace_name, digest, name), &reference,
                              &ignored) == 0)
        loaded_forget(agent, &reference, on_deleted, NULL);
}

/* Copies the digest of the first upload that a run mounts. Returns false if it has none. */
static bool find_upload(struct bytes job, char ret[static IMAGE_DIGEST_BYTES_MAX])
{
    static const char name[] = "\"" MODEL_WORKSPACE_IMAGE;
    const char *end = (const char *)job.data + job.size_bytes;
    const char *at = memmem(job.data, job.size_bytes, name, strlen(name));
    at = at != NULL ? memchr(at, '@', (size_t)(end - at)) : NULL;
    if (at == NULL || end - at < IMAGE_DIGEST_BYTES_MAX)
        return false;
    snprintf(ret, IMAGE_DIGEST_BYTES_MAX, "%.*s", IMAGE_DIGEST_BYTES_MAX - 1, at + 1);
    return image_digest_is_valid(ret);
}

void namespace_gc_release_uploads(struct agent *agent, const char *namespace_name)
{
    json_auto_t *seen = json_object();
    struct image_strings digests = {.items = NULL};
    CORE_OBJECTS_FOREACH (job, agent->core, MODEL_KEY_PREFIX(&model_kind_job, namespace_name),
                          .is_raw = true) {
        char digest[IMAGE_DIGEST_BYTES_MAX], name[IMAGE_REFERENCE_BYTES_MAX];
        struct search search = {.agent = agent, .digest = digest, .removed_tag = ""};
        struct image_reference reference;
        if (!is_ended_run(agent, job) || !find_upload(job->body, digest) ||
            json_object_get(seen, digest) != NULL)
            continue;
        json_object_set_new(seen, digest, json_true());
        if (image_reference_parse(image_namespace_name(namespace_name, digest, name), &reference,
                                  &ERROR_INIT) == 0 &&
            loaded_find(agent, &reference, &(struct loaded_image){}) &&
            !has_tag(&search, namespace_name))
            image_strings_add(&digests, digest);
        if (digests.count == CHECKS_MAX)
            break;
    }
    for (size_t i = 0; i < digests.count; i++)
        namespace_gc_release(agent, namespace_name, digests.items[i], "");
    image_strings_fini(&digests);
}

/* Returns true if the stored image has no object but should have one. That happens if the object is
 * deleted while another node starts to use the image, as in a partition. */
static bool is_lost(struct agent *agent, const char *name)
{
    char namespace_name[IMAGE_NAMESPACE_BYTES_MAX], stored[IMAGE_REFERENCE_BYTES_MAX];
    struct image_reference reference;
    struct image_known known;
    struct error ignored = ERROR_INIT;
    struct search search = {.agent = agent, .digest = known.manifest_digest, .removed_tag = ""};
    return image_namespace_of(name, namespace_name) &&
           loaded_namespace_exists(agent, namespace_name, NULL) &&
           image_reference_parse(name, &reference, &ignored) == 0 &&
           image_store_has(agent->image_store, &reference, &known) &&
           string_equal(name, image_namespace_name(namespace_name, search.digest, stored)) &&
           (has_tag(&search, namespace_name) || is_used(&search, namespace_name)) &&
           namespace_images_has_room(agent, namespace_name, known.disk_bytes);
}

static void on_recovered(void *user, const struct error *error)
{
    /* The next pass tries again. */
}

static bool is_old(const struct loaded_image *image)
{
    return !image->is_tag && image->created_wall_ms + OBJECT_NEW_MS < agent_now().wall_ms;
}

static bool has_unreachable(const struct core *core)
{
    CORE_MEMBERS_FOREACH (member, core)
        if (!member->self && member->status != CORE_MEMBER_ALIVE &&
            member->status != CORE_MEMBER_LEFT &&
            agent_now().boot_ms - member->since_boot_ms < RECOVERY_MS)
            return true;
    return false;
}

static void check_image(struct agent *agent, const char *name)
{
    char namespace_name[IMAGE_NAMESPACE_BYTES_MAX];
    struct image_reference reference;
    struct loaded_image loaded;
    struct error ignored = ERROR_INIT;
    if (!image_namespace_of(name, namespace_name) ||
        image_reference_parse(name, &reference, &ignored) < 0)
        return;
    if (loaded_find(agent, &reference, &loaded)) {
        if (is_old(&loaded) && !has_unreachable(agent->core))
            namespace_gc_release(agent, namespace_name, loaded.digest, "");
    } else if (is_lost(agent, name)) {
        struct image_strings names = {.items = NULL};
        image_strings_add(&names, name);
        loaded_announce(agent, &names, on_recovered, NULL);
    }
}

struct candidates {
    struct agent *agent;
    struct image_strings names;   /* The images that may be unused. */
    struct image_strings orphans; /* The objects that their namespace does not own yet. */
};

/* Only the first node in the digest's preference list decides about an image. */
static void add_candidate(void *context, const struct loaded_image *image)
{
    struct candidates *candidates = context;
    struct ranking first = {.digest = image->digest, .count_max = 1};
    char namespace_name[IMAGE_NAMESPACE_BYTES_MAX];
    (void)image_namespace_of(image->name, namespace_name);
    bool is_orphan = !image->has_owner && !namespace_is_builtin(namespace_name);
    if ((is_old(image) || is_orphan) &&
        ranking_has(&first, ranking_add_members(&first, candidates->agent->core)))
        image_strings_add(is_orphan ? &candidates->orphans : &candidates->names, image->name);
}

/* Checks a few images in each run, in rotation. Returns true after the last one. */
static bool collect_objects(struct agent *agent)
{
    struct images *images = agent->images;
    if (images->gc_names.count == 0) {
        struct candidates candidates = {.agent = agent};
        loaded_each_in(agent, NULL, add_candidate, &candidates);
        for (size_t i = 0; i < candidates.orphans.count; i++)
            loaded_adopt(agent, candidates.orphans.items[i]);
        image_strings_fini(&candidates.orphans);
        for (void *at = json_object_iter(images->gc_unclaimed); at != NULL;
             at = json_object_iter_next(images->gc_unclaimed, at))
            image_strings_add(&candidates.names, json_object_iter_key(at));
        images->gc_names = candidates.names;
        images->gc_next = 0;
    }
    for (size_t i = 0; i < CHECKS_MAX && images->gc_next < images->gc_names.count; i++)
        check_image(agent, images->gc_names.items[images->gc_next++]);
    if (images->gc_next < images->gc_names.count)
        return false;
    image_strings_fini(&images->gc_names);
    return true;
}

/* ---- This node's copies */

static int compare_newest_first(const void *a, const void *b)
{
    const struct image_summary *left = a, *right = b;
    return (left->loaded_wall_s < right->loaded_wall_s) -
           (left->loaded_wall_s > right->loaded_wall_s);
}

/* Counts the image toward its namespace in `usage`. Returns false if it does not fit. */
static bool fits_in_cache(json_t *usage, const char *namespace_name,
                          const struct image_summary *image)
{
    const json_t *before = json_object_get(usage, namespace_name);
    json_int_t count = json_integer_value(json_array_get(before, 0)) + 1;
    json_int_t size_bytes =
        json_integer_value(json_array_get(before, 1)) + (json_int_t)image->size_bytes;
    json_object_set_new(usage, namespace_name, json_pack("[I, I]", count, size_bytes));
    return count <= CACHE_COUNT_MAX && (uint64_t)size_bytes <= CACHE_BYTES_MAX;
}

/* A namespace that is merely unknown may still be restored. */
static bool was_deleted(struct agent *agent, const char *namespace_name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    return !loaded_namespace_exists(agent, namespace_name, NULL) &&
           model_key_set(&key, MODEL_KIND_NAMESPACE, "", namespace_name) &&
           core_deleted_version(agent->core, model_key_format(&key, text)) != 0;
}

/* Adds the name to `unclaimed`, and returns for how long it has had no object. */
static uint64_t note_unclaimed(const struct agent *agent, const char *name, json_t *unclaimed)
{
    const json_t *known = json_object_get(agent->images->gc_unclaimed, name);
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    boot_ms_t since_boot_ms = known != NULL ? (boot_ms_t)json_integer_value(known) : now_boot_ms;
    json_object_set_new(unclaimed, name, json_integer((json_int_t)since_boot_ms));
    return now_boot_ms - since_boot_ms;
}

static bool is_garbage(struct agent *agent, const struct image_summary *image, const char *name,
                       json_t *usage, json_t *unclaimed)
{
    char namespace_name[IMAGE_NAMESPACE_BYTES_MAX];
    struct image_reference reference;
    struct loaded_image loaded;
    struct error ignored = ERROR_INIT;
    uint64_t now_wall_s = agent_now().wall_ms / 1000;
    if (!image_namespace_of(name, namespace_name) ||
        image_reference_parse(name, &reference, &ignored) < 0 ||
        (loaded_find(agent, &reference, &loaded) &&
         string_equal(loaded.digest, image->manifest_digest)))
        return false;
    uint64_t unclaimed_ms = note_unclaimed(agent, name, unclaimed);
    if (image->pins_count > 0)
        return false;
    bool fits = fits_in_cache(usage, namespace_name, image);
    if (image->loaded_wall_s + CACHE_NEW_S >= now_wall_s)
        return false;
    if (!fits || was_deleted(agent, namespace_name))
        return true;
    return unclaimed_ms >= RECOVERY_MS && (image->loaded_wall_s + CACHE_S_MAX < now_wall_s ||
                                           !loaded_namespace_exists(agent, namespace_name, NULL));
}

static void collect_copies(struct agent *agent)
{
    struct image_list list;
    struct image_strings garbage = {.items = NULL};
    json_t *usage = json_object(), *unclaimed = json_object();
    size_t checks_count = 0;
    image_store_list(agent->image_store, &list);
    if (list.count > 1)
        ARRAY_SORT(list.items, list.count, compare_newest_first);
    for (size_t i = 0; i < list.count; i++)
        for (size_t j = 0; j < list.items[i].references.count; j++) {
            const char *name = list.items[i].references.items[j];
            if (is_garbage(agent, &list.items[i], name, usage, unclaimed) &&
                checks_count++ < CHECKS_MAX && !is_lost(agent, name))
                image_strings_add(&garbage, name);
        }
    prune_copies(agent, &garbage);
    json_decref(agent->images->gc_unclaimed);
    agent->images->gc_unclaimed = unclaimed;
    json_decref(usage);
    image_list_fini(&list);
}

void namespace_gc_run(struct agent *agent)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (!core_synced(agent->core))
        return;
    collect_copies(agent);
    if (now_boot_ms >= agent->images->gc_boot_ms && collect_objects(agent))
        agent->images->gc_boot_ms = now_boot_ms + OBJECTS_INTERVAL_MS;
}
