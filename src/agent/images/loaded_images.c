#include "loaded_images.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "agent_internal.h"
#include "base/architecture.h"
#include "base/assert.h"
#include "base/memory.h"
#include "images_internal.h"
#include "jobs.h"
#include "model/pipeline/pipeline.h"
#include "peer_source.h"
#include "pulls.h"
#include "ranking.h"
#include "submit.h"

/* Key prefix of LoadedImage objects, one per image name. */
#define KEY_PREFIX "images.shoal.dev//"
#define CHECK_MS   100

/* ---- The objects */

static void format_key(const char *name, char key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key parts;
    model_loaded_image_key(name, &parts);
    (void)model_key_format(&parts, key);
}

bool loaded_parse(const struct core_object *object, struct loaded_image *ret_image)
{
    if (strncmp(object->key, KEY_PREFIX, strlen(KEY_PREFIX)) != 0)
        return false;
    json_t *root = json_loadb((const char *)object->body.data, object->body.size_bytes, 0, NULL);
    const char *name = json_string_value(json_object_get(root, "image"));
    const char *digest = json_string_value(json_object_get(root, "manifest"));
    const char *node = json_string_value(json_object_get(root, "node"));
    const char *architecture = json_string_value(json_object_get(root, "architecture"));
    bool valid = name != NULL && strlen(name) < sizeof(ret_image->name) && digest != NULL &&
                 image_digest_is_valid(digest);
    if (valid) {
        *ret_image = (struct loaded_image){.node = node != NULL ? strtoull(node, NULL, 16) : 0};
        memcpy(ret_image->name, name, strlen(name) + 1);
        memcpy(ret_image->digest, digest, strlen(digest) + 1);
        (void)snprintf(ret_image->architecture, sizeof(ret_image->architecture), "%s",
                       architecture != NULL ? architecture : "");
    }
    json_decref(root);
    return valid;
}

bool loaded_find(struct agent *agent, const struct image_reference *reference,
                 struct loaded_image *ret_image)
{
    struct core_object object;
    char name[IMAGE_REFERENCE_BYTES_MAX];
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct image_reference tagged = *reference;
    tagged.digest[0] = '\0';
    if (tagged.tag[0] == '\0')
        (void)snprintf(tagged.tag, sizeof(tagged.tag), "latest");
    format_key(image_reference_format(&tagged, name), key);
    return core_object(agent->core, key, &object) && loaded_parse(&object, ret_image) &&
           strcmp(ret_image->name, name) == 0 &&
           (reference->digest[0] == '\0' || strcmp(reference->digest, ret_image->digest) == 0);
}

/* ---- Announcing images */

struct announcement {
    struct agent *agent;
    struct image_strings digests; /* Manifest digests. */
    size_t writes_count;          /* Writes still pending. */
    void (*done)(void *user);
    void *user;
};

static void finish(void *context)
{
    struct announcement *announcement = context;
    announcement->done(announcement->user);
    image_strings_fini(&announcement->digests);
    mem_free(announcement);
}

struct replicas_query {
    struct ranking ranking;
    uint64_t self;
};

static void rank_replicas(void *owner, void *context)
{
    const struct agent *agent = owner;
    struct replicas_query *query = context;
    query->self = ranking_add_members(&query->ranking, agent->core);
}

/* Returns true if another node has the image, or if there is no other eligible node. */
static bool is_copied(const struct announcement *announcement, const char *digest)
{
    struct jobs *jobs = announcement->agent->jobs;
    struct replicas_query query = {.ranking = {.digest = digest,
                                               .count_max = LOADED_REPLICAS_MAX,
                                               .architecture = ARCHITECTURE}};
    bool alone = true;
    jobs_call(jobs, rank_replicas, &query);
    for (size_t i = 0; i < query.ranking.count; i++) {
        if (query.ranking.nodes[i] == query.self)
            continue;
        alone = false;
        if (peers_has_blob(jobs, query.ranking.nodes[i], digest, jobs_closing(jobs)))
            return true; /* The manifest is stored last, so the image is complete. */
    }
    return alone;
}

static void wait_for_copies(void *context)
{
    const struct announcement *announcement = context;
    const struct timespec pause = {.tv_nsec = CHECK_MS * 1000000L};
    const atomic_bool *closing = jobs_closing(announcement->agent->jobs);
    int checks_left = LOADED_COPY_MS_MAX / CHECK_MS;
    for (size_t i = 0; i < announcement->digests.count; i++)
        while (!atomic_load(closing) && !is_copied(announcement, announcement->digests.items[i]) &&
               checks_left-- > 0)
            (void)nanosleep(&pause, NULL);
}

static void release(struct announcement *announcement)
{
    if (--announcement->writes_count > 0)
        return;
    struct agent *agent = announcement->agent;
    if (agent->closing || announcement->digests.count == 0 ||
        !jobs_start(agent->jobs, wait_for_copies, finish, announcement))
        finish(announcement);
}

static void on_written(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct announcement *announcement = user;
    (void)object;
    if (code != ERROR_NONE)
        agent_log("cannot announce a loaded image: %s", message);
    release(announcement);
}

/* Builds the object's metadata. The files of a pipeline step go into the namespace given in their
 * image name. */
static json_t *metadata_of(const char *name, const char *key)
{
    const size_t begin = strlen(MODEL_FILES_IMAGE);
    json_t *metadata = json_pack("{s:s}", "name", strrchr(key, '/') + 1);
    if (strncmp(name, MODEL_FILES_IMAGE, begin) == 0)
        (void)json_object_set_new(metadata, "namespace",
                                  json_stringn(name + begin, strcspn(name + begin, ":")));
    return metadata;
}

static void write_object(struct announcement *announcement, const char *name, const char *digest)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    char node[17];
    format_key(name, key);
    (void)snprintf(node, sizeof(node), "%016" PRIx64, announcement->agent->identity.id);
    json_t *json = json_pack("{s:s, s:s, s:o, s:s, s:s, s:s, s:s}", "apiVersion", "shoal.dev/v1",
                             "kind", "LoadedImage", "metadata", metadata_of(name, key), "image",
                             name, "manifest", digest, "node", node, "architecture", ARCHITECTURE);
    char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    ASSERT(text != NULL);
    const struct core_request request = {
        .verb = CORE_APPLY, .key = key, .body = {(const uint8_t *)text, strlen(text)}};
    announcement->writes_count++;
    host_submit(announcement->agent, &request, on_written, announcement);
    free(text);
    json_decref(json);
}

void loaded_announce(struct agent *agent, struct image_strings *references,
                     void (*done)(void *user), void *user)
{
    struct announcement *announcement = MEM_NEW(struct announcement);
    *announcement =
        (struct announcement){.agent = agent, .writes_count = 1, .done = done, .user = user};
    for (size_t i = 0; i < references->count; i++) {
        struct image_reference reference;
        struct image_known known;
        struct loaded_image before;
        struct error ignored = ERROR_INIT;
        if (image_reference_parse(references->items[i], &reference, &ignored) < 0 ||
            reference.digest[0] != '\0' || !image_store_has(agent->image_store, &reference, &known))
            continue; /* An image without a name needs no LoadedImage object. */
        image_strings_add(&announcement->digests, known.manifest_digest);
        if (!loaded_find(agent, &reference, &before) ||
            strcmp(before.digest, known.manifest_digest) != 0)
            write_object(announcement, references->items[i], known.manifest_digest);
    }
    image_strings_fini(references);
    release(announcement);
}

void loaded_forget(struct agent *agent, const struct image_reference *reference,
                   void (*reply)(void *user, enum error_code code, const char *message,
                                 struct bytes object),
                   void *user)
{
    char name[IMAGE_REFERENCE_BYTES_MAX];
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    format_key(image_reference_format(reference, name), key);
    const struct core_request request = {.verb = CORE_DELETE, .key = key};
    host_submit(agent, &request, reply, user);
}

/* ---- Keeping replicas */

static bool keep(void *context, const struct core_object *object)
{
    struct agent *agent = context;
    struct loaded_image image;
    struct image_reference reference;
    struct image_known known;
    struct error ignored = ERROR_INIT;
    if (!loaded_parse(object, &image) ||
        image_reference_parse(image.digest, &reference, &ignored) < 0)
        return true;
    struct ranking replicas = {.digest = image.digest,
                               .count_max = LOADED_REPLICAS_MAX,
                               .architecture = image.architecture};
    uint64_t self = ranking_add_members(&replicas, agent->core);
    /* A prefetched copy could be removed at any time. Pulling it again makes it permanent. */
    if (ranking_has(&replicas, self) &&
        (!image_store_has(agent->image_store, &reference, &known) || known.is_prefetched))
        pulls_keep(agent, &image);
    return true;
}

void loaded_reconcile(struct agent *agent)
{
    pulls_keep_begin(agent);
    core_each_object(agent->core, KEY_PREFIX, keep, agent);
    pulls_keep_end(agent);
}

void loaded_changed(struct agent *agent, struct bytes key)
{
    size_t prefix_bytes = strlen(KEY_PREFIX);
    if (key.size_bytes > prefix_bytes && memcmp(key.data, KEY_PREFIX, prefix_bytes) == 0 &&
        agent->images->pulls != NULL)
        pulls_reconcile_soon(agent);
}
