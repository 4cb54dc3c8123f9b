/* Collects the image names and digests that the cluster's objects refer to, and removes the other
 * images in a job. */
#include "src/agent/images/prune.h"
#include "shoal/durability.h"

#include <string.h>

#include "base/memory.h"
#include "image/store.h"
#include "model/kind.h"
#include "os/space.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/images/loaded_images.h"
#include "src/agent/images/prefetch_loop.h"
#include "src/agent/images/pulls.h"
#include "src/agent/jobs.h"

/* Minimum interval between automatic prunes. Each prune removes every unused image. */
#define PAUSE_MS 60000
/* Images younger than this are kept, because their pods may be about to start. */
#define NEW_S 120

struct prune {
    struct agent *agent;
    char *name;                  /* The image to remove, or NULL for all unused images. */
    struct image_strings wanted; /* Canonical names and digests to keep. */
    uint64_t before_wall_s;
    uint64_t useful_bytes_min; /* Nothing is removed if that cannot free this much. */
    struct image_strings removed;
    uint64_t freed_bytes;
    struct error error;
    void (*done)(void *user, const char *names, uint64_t freed_bytes, const struct error *error);
    void *user;
};

/* ---- Finding referenced images */

/* Adds every value of `member`, such as "\"image\":\"", found at any depth of a canonical JSON
 * object. */
static void add_values(struct image_strings *wanted, struct bytes body, const char *member)
{
    const char *at = (const char *)body.data;
    const char *end = at + body.size_bytes;
    while ((at = memmem(at, (size_t)(end - at), member, strlen(member))) != NULL) {
        struct image_reference reference;
        struct error ignored = ERROR_INIT;
        char text[IMAGE_REFERENCE_BYTES_MAX];
        at += strlen(member);
        const char *quote = memchr(at, '"', (size_t)(end - at));
        if (quote == NULL)
            return;
        if ((size_t)(quote - at) >= sizeof(text))
            continue;
        memcpy(text, at, (size_t)(quote - at));
        text[quote - at] = '\0';
        if (image_reference_parse(text, &reference, &ignored) < 0)
            continue;
        image_strings_add(wanted, reference.digest[0] != '\0'
                                      ? reference.digest
                                      : image_reference_format(&reference, text));
    }
}

/* Adds every digest in the body. This covers manually loaded images and those in a workload's
 * history. */
static void add_digests(struct image_strings *wanted, struct bytes body)
{
    static const char begin[] = "sha256:";
    const char *at = (const char *)body.data;
    const char *end = at + body.size_bytes;
    while ((at = memmem(at, (size_t)(end - at), begin, strlen(begin))) != NULL) {
        char digest[IMAGE_DIGEST_BYTES_MAX] = "";
        size_t left_bytes = (size_t)(end - at);
        memcpy(digest, at, left_bytes < sizeof(digest) - 1 ? left_bytes : sizeof(digest) - 1);
        if (image_digest_is_valid(digest))
            image_strings_add(wanted, digest);
        at += strlen(begin);
    }
}

static void add_body(struct image_strings *wanted, struct bytes body)
{
    add_values(wanted, body, "\"image\":\"");
    add_values(wanted, body, "\"reference\":\""); /* Matches the images of image volumes. */
    add_digests(wanted, body);
}

static bool add_version(void *context, const struct store_object *object, bool lost)
{
    struct prune *prune = context;
    add_body(&prune->wanted, object->body);
    return true;
}

/* ---- In a job */

static void run(void *context)
{
    struct prune *prune = context;
    struct image_store *store = prune->agent->image_store;
    image_strings_sort(&prune->wanted);
    if (prune->name == NULL) {
        if (image_store_prunable_bytes(store, &prune->wanted, prune->before_wall_s) >=
            prune->useful_bytes_min)
            (void)image_store_prune(store, &prune->wanted, prune->before_wall_s, &prune->removed,
                                    &prune->freed_bytes, &prune->error);
        return;
    }
    if (image_store_remove(store, prune->name, &prune->error) == 0) {
        image_strings_add(&prune->removed, prune->name);
        (void)image_store_gc(store, &prune->freed_bytes, &prune->error);
    }
}

static void finish(void *context)
{
    struct prune *prune = context;
    buf_auto_t names = BUF_INIT;
    for (size_t i = 0; i < prune->removed.count; i++)
        buf_printf(&names, "%s\n", prune->removed.items[i]);
    prune->done(prune->user, buf_text(&names), prune->freed_bytes,
                prune->error.code != ERROR_NONE ? &prune->error : NULL);
    image_strings_fini(&prune->removed);
    image_strings_fini(&prune->wanted);
    mem_free(prune->name);
    mem_free(prune);
}

static void start(struct prune *prune)
{
    if (prune->agent->closing || !jobs_start(prune->agent->jobs, run, finish, prune)) {
        error_set(&prune->error, ERROR_UNAVAILABLE,
                  "cannot remove images: the agent is stopping or cannot start a thread");
        finish(prune);
    }
}

static struct prune *prune_new(struct agent *agent,
                               void (*done)(void *user, const char *names, uint64_t freed_bytes,
                                            const struct error *error),
                               void *user)
{
    struct prune *prune = MEM_NEW(struct prune);
    *prune = (struct prune){.agent = agent, .done = done, .user = user};
    return prune;
}

static void prune_all(struct prune *prune, uint64_t before_wall_s)
{
    prune->before_wall_s = before_wall_s;
    /* Quarantined objects keep their images too. */
    CORE_OBJECTS_FOREACH (object, prune->agent->core, "", .is_raw = true, .is_unverified = true) {
        const struct model_kind_info *kind = model_key_kind(object->key);
        if (kind != NULL && kind->sealed)
            continue;
        core_verify_body(prune->agent->core, object->body);
        add_body(&prune->wanted, object->body);
        core_each_version(prune->agent->core, object->key, add_version, prune);
    }
    prefetch_add_wanted(prune->agent, &prune->wanted);
    pulls_add_sources(prune->agent, &prune->wanted);
    start(prune);
}

/* ---- On request */

static void on_name_deleted(void *user, enum error_code code, const char *message,
                            struct bytes object)
{
    struct prune *prune = user;
    if (code == ERROR_NONE || code == ERROR_NOT_FOUND) {
        start(prune);
        return;
    }
    error_set(&prune->error, code, "%s", message);
    finish(prune);
}

static int check_removal(struct agent *agent, const char *name, struct image_reference *reference,
                         struct error *error)
{
    struct image_known known;
    struct loaded_image loaded;
    if (image_reference_parse(name, reference, error) < 0)
        return -1;
    bool has = image_store_has(agent->image_store, reference, &known);
    if (has && known.pins_count > 0)
        return error_set(error, ERROR_CONFLICT,
                         "image \"%s\" is in use on node %s (containers: %u)", name, agent->name,
                         known.pins_count);
    if (!has && !loaded_find(agent, reference, &loaded))
        return error_set(error, ERROR_NOT_FOUND, "image \"%s\" is not on node %s", name,
                         agent->name);
    return 0;
}

void prune_or_remove(void *context, const char *name,
                     void (*done)(void *user, const char *names, uint64_t freed_bytes,
                                  const struct error *error),
                     void *user)
{
    struct agent *agent = context;
    struct prune *prune = prune_new(agent, done, user);
    struct image_reference reference;
    if (name == NULL) {
        prune_all(prune, agent_now().wall_ms / 1000 + 1);
        return;
    }
    prune->name = mem_strdup(name);
    if (check_removal(agent, name, &reference, &prune->error) < 0)
        finish(prune);
    else
        loaded_forget(agent, &reference, on_name_deleted, prune);
}

/* ---- Copies that the cluster no longer knows */

static void remove_copies(void *context)
{
    struct prune *prune = context;
    for (size_t i = 0; i < prune->removed.count; i++)
        (void)image_store_remove(prune->agent->image_store, prune->removed.items[i], &prune->error);
    (void)image_store_gc(prune->agent->image_store, NULL, &prune->error);
}

static void on_copies_removed(void *user, const char *names, uint64_t freed_bytes,
                              const struct error *error)
{
    struct agent *agent = user;
    agent->images->is_pruning_copies = false;
    if (error != NULL)
        agent_warn("cannot remove unused images: %s", error->message);
}

void prune_copies(struct agent *agent, struct image_strings *names)
{
    if (names->count == 0 || agent->images->is_pruning_copies) {
        image_strings_fini(names);
        return;
    }
    struct prune *prune = prune_new(agent, on_copies_removed, agent);
    prune->removed = *names;
    agent->images->is_pruning_copies = true;
    if (!jobs_start(agent->jobs, remove_copies, finish, prune))
        finish(prune);
}

/* ---- On low disk space */

static void on_pruned(void *user, const char *names, uint64_t freed_bytes,
                      const struct error *error)
{
    size_t count = 0;
    for (; *names != '\0'; names++)
        count += *names == '\n';
    if (error != NULL)
        agent_warn("disk space is low and unused images cannot be removed: %s", error->message);
    else if (count > 0)
        agent_warn("disk space is low: removed %zu unused images, %llu MB", count,
                   (unsigned long long)(freed_bytes / 1000000));
}

void prune_if_full(struct agent *agent)
{
    struct space disk;
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (now_boot_ms < agent->images->prune_boot_ms ||
        space_of_path(agent->options->data_dir, &disk) != 0)
        return;
    const bool is_full = !space_keeps_bytes(&disk, SPACE_IMAGES, 0);
    if (!is_full && !agent->images->lacks_space)
        return;
    struct prune *prune = prune_new(agent, on_pruned, agent);
    /* A source that can never fit must not cost every namespace its cached images. */
    prune->useful_bytes_min = is_full ? 0 : agent->images->missing_bytes;
    agent->images->lacks_space = false;
    agent->images->prune_boot_ms = now_boot_ms + PAUSE_MS;
    prune_all(prune, agent_now().wall_ms / 1000 - NEW_S);
}
