/* Announces loaded and built images to the cluster, and keeps this node's share of their copies. No
 * registry has these images, so the nodes replicate them. */
#include "src/agent/images/loaded_images.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/architecture.h"
#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "image/namespace.h"
#include "model/kube/shoal.h"
#include "model/object/namespace.h"
#include "model/object/owner.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/digest_ranking.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/images/peer_source.h"
#include "src/agent/images/pulls.h"
#include "src/agent/jobs.h"
#include "src/agent/state/submit.h"
#include "src/features/pipelines/model/pipeline.h"

/* Key prefix of LoadedImage objects, one per image name. */
#define KEY_PREFIX "images.shoal.dev//"
#define CHECK_MS   100

/* ---- The objects */

static void format_key(const char *name, char key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key parts;
    char namespace_name[IMAGE_NAMESPACE_BYTES_MAX], digest[IMAGE_DIGEST_BYTES_MAX];
    model_loaded_image_key(name, &parts);
    /* Tenants choose these names, and could make the usual hash collide. The prefix also keeps a
     * namespace's objects together. */
    if (image_namespace_of(name, namespace_name)) {
        digest_of(name, strlen(name), digest);
        TEXT_FORMAT(parts.name, "%s.%.32s", namespace_name, digest_hex(digest));
    }
    model_key_format(&parts, key);
}

bool loaded_parse(const struct store_object *object, struct loaded_image *ret_image)
{
    if (!string_has_prefix(object->key, KEY_PREFIX))
        return false;
    const struct kube_loaded_image *stored = KUBE_OF(loaded_image, object);
    const char *name = stored->image, *digest = stored->manifest;
    bool valid = stored->has_image && strlen(name) < sizeof(ret_image->name) &&
                 image_digest_is_valid(digest);
    if (valid) {
        *ret_image = (struct loaded_image){
            .node = strtoull(stored->node, NULL, 16),
            .size_bytes = (uint64_t)stored->size_bytes,
            .created_wall_ms = object->created_wall_ms,
            .has_owner = stored->metadata->owner_references.count > 0,
            .is_tag = string_has_prefix(name, IMAGE_NAMESPACE_PREFIX) &&
                      strchr(name + strlen(IMAGE_NAMESPACE_PREFIX), '/') != NULL,
        };
        memcpy(ret_image->name, name, strlen(name) + 1);
        memcpy(ret_image->digest, digest, strlen(digest) + 1);
        TEXT_COPY(ret_image->architecture, stored->architecture);
    }
    return valid;
}

bool loaded_find(struct agent *agent, const struct image_reference *reference,
                 struct loaded_image *ret_image)
{
    char name[IMAGE_REFERENCE_BYTES_MAX];
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (reference->name[0] == '\0')
        return false; /* An image that is named only by digest can come from any source. */
    struct image_reference tagged = *reference;
    tagged.digest[0] = '\0';
    if (tagged.tag[0] == '\0')
        TEXT_FORMAT(tagged.tag, "latest");
    format_key(image_reference_format(&tagged, name), key);
    const struct store_object *object = core_get(agent->core, key);
    return object != NULL && loaded_parse(object, ret_image) &&
           string_equal(ret_image->name, name) &&
           (reference->digest[0] == '\0' || string_equal(reference->digest, ret_image->digest));
}

void loaded_each_in(struct agent *agent, const char *namespace_name,
                    void (*visit)(void *context, const struct loaded_image *image), void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX] = KEY_PREFIX;
    if (namespace_name != NULL)
        TEXT_FORMAT(prefix, KEY_PREFIX "%s.", namespace_name);
    struct loaded_image image;
    CORE_OBJECTS_FOREACH (object, agent->core, prefix)
        if (strchr(object->key + strlen(KEY_PREFIX), '.') != NULL && loaded_parse(object, &image) &&
            string_has_prefix(image.name, IMAGE_NAMESPACE_PREFIX))
            visit(context, &image);
}

bool loaded_namespace_exists(struct agent *agent, const char *namespace_name, json_t **ret_owner)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct store_object object;
    bool is_stored = model_key_set(&key, MODEL_KIND_NAMESPACE, "", namespace_name) &&
                     core_raw_object(agent->core, model_key_format(&key, text), &object);
    bool is_builtin = namespace_is_builtin(namespace_name);
    if (ret_owner != NULL)
        *ret_owner = is_stored && !is_builtin ? model_owner_reference(&key, object.uid) : NULL;
    return is_stored || is_builtin;
}

/* ---- Announcing images */

struct announcement {
    struct agent *agent;
    struct image_strings digests; /* Manifest digests. */
    size_t writes_count;          /* Writes still pending. */
    struct error error;
    loaded_done *done;
    void *user;
};

static void finish(void *context)
{
    struct announcement *announcement = context;
    announcement->done(announcement->user,
                       announcement->error.code != ERROR_NONE ? &announcement->error : NULL);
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
                                               .architecture = ARCHITECTURE,
                                               .prefers_permanent = true}};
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
            nanosleep(&pause, NULL);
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
    if (code != ERROR_NONE) {
        error_set(&announcement->error, code, "cannot announce a loaded image: %s", message);
        agent_warn("%s", announcement->error.message);
    }
    release(announcement);
}

/* Builds the object's metadata. The files of a pipeline step go into the namespace given in their
 * image name. The images of a namespace are owned by it, so that they are deleted with it. */
static json_t *metadata_of(struct agent *agent, const char *name, const char *key)
{
    const size_t begin = strlen(MODEL_FILES_IMAGE);
    char namespace_name[IMAGE_NAMESPACE_BYTES_MAX];
    json_t *metadata = json_pack("{s:s}", "name", model_key_name(key)), *owner = NULL;
    if (strncmp(name, MODEL_FILES_IMAGE, begin) == 0)
        json_object_set_new(metadata, "namespace",
                            json_stringn(name + begin, strcspn(name + begin, ":")));
    if (image_namespace_of(name, namespace_name) &&
        loaded_namespace_exists(agent, namespace_name, &owner) && owner != NULL)
        json_object_set_new(metadata, "ownerReferences", json_pack("[o]", owner));
    return metadata;
}

/* Returns true if `name` is the files of a step, and its key holds another image. That key is a
 * hash which a namespace with a crafted name can make collide. */
static bool would_displace(struct agent *agent, const char *key, const char *name)
{
    const struct store_object *object = core_get(agent->core, key);
    return object != NULL && string_has_prefix(name, MODEL_FILES_IMAGE) &&
           !string_equal(KUBE_OF(loaded_image, object)->image, name);
}

static void write_object(struct announcement *announcement, const struct loaded_image *image)
{
    struct agent *agent = announcement->agent;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    char node[17];
    format_key(image->name, key);
    if (would_displace(agent, key, image->name)) {
        error_set(&announcement->error, ERROR_CONFLICT,
                  "cannot announce a step's files: their name collides with that of another image");
        return;
    }
    TEXT_FORMAT(node, "%016" PRIx64, agent->identity.id);
    json_auto_t *json = json_pack(
        "{s:s, s:s, s:o, s:s, s:s, s:s, s:s}", "apiVersion", "shoal.dev/v1", "kind", "LoadedImage",
        "metadata", metadata_of(agent, image->name, key), "image", image->name, "manifest",
        image->digest, "node", node, "architecture", ARCHITECTURE);
    if (image->size_bytes > 0)
        json_object_set_new(json, "sizeBytes", json_integer((json_int_t)image->size_bytes));
    MEM_AUTO char *text = json_dump_text(json, JSON_COMPACT | JSON_SORT_KEYS);
    ASSERT(text != NULL);
    const struct core_request request = {
        .verb = CORE_APPLY, .key = key, .body = {(const uint8_t *)text, strlen(text)}};
    announcement->writes_count++;
    host_submit(agent, &request, on_written, announcement);
}

static struct announcement *announcement_new(struct agent *agent, loaded_done *done, void *user)
{
    struct announcement *announcement = MEM_NEW(struct announcement);
    *announcement =
        (struct announcement){.agent = agent, .writes_count = 1, .done = done, .user = user};
    return announcement;
}

static void announce(struct announcement *announcement, const struct loaded_image *image)
{
    struct image_reference reference;
    struct loaded_image before;
    struct error ignored = ERROR_INIT;
    if (!image->is_tag)
        image_strings_add(&announcement->digests, image->digest);
    if (image_reference_parse(image->name, &reference, &ignored) < 0)
        return;
    if (!loaded_find(announcement->agent, &reference, &before) ||
        !string_equal(before.digest, image->digest))
        write_object(announcement, image);
}

void loaded_announce(struct agent *agent, struct image_strings *references, loaded_done *done,
                     void *user)
{
    struct announcement *announcement = announcement_new(agent, done, user);
    for (size_t i = 0; i < references->count; i++) {
        struct image_reference reference;
        struct image_known known;
        struct error ignored = ERROR_INIT;
        if (image_reference_parse(references->items[i], &reference, &ignored) < 0 ||
            reference.digest[0] != '\0' || !image_store_has(agent->image_store, &reference, &known))
            continue; /* An image without a name needs no LoadedImage object. */
        struct loaded_image image = {.size_bytes = known.is_namespaced ? known.disk_bytes : 0};
        image_reference_format(&reference, image.name);
        ARRAY_COPY(image.digest, known.manifest_digest);
        announce(announcement, &image);
    }
    image_strings_fini(references);
    release(announcement);
}

void loaded_announce_objects(struct agent *agent, const struct loaded_image *images, size_t count,
                             loaded_done *done, void *user)
{
    struct announcement *announcement = announcement_new(agent, done, user);
    for (size_t i = 0; i < count; i++)
        announce(announcement, &images[i]);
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

void loaded_adopt(struct agent *agent, const char *name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    format_key(name, key);
    const struct store_object *object = core_get(agent->core, key);
    if (object == NULL)
        return;
    json_auto_t *json =
        json_loadb((const char *)object->body.data, object->body.size_bytes, 0, NULL);
    json_object_set_new(json, "metadata", metadata_of(agent, name, key));
    char *text = json_dump_text(json, JSON_COMPACT | JSON_SORT_KEYS);
    KUBE_LOCAL_TREE(partial_object, adopted, json);
    if (text != NULL && adopted->metadata->owner_references.count > 0)
        host_submit(agent,
                    &(struct core_request){.verb = CORE_APPLY,
                                           .key = key,
                                           .body = bytes_of_string(text),
                                           .precondition_hlc = object->version.hlc},
                    NULL, NULL); /* If it fails, the next pass tries again. */
    free(text);
}

/* ---- Keeping replicas */

static void keep(struct agent *agent, const struct store_object *object)
{
    struct loaded_image image;
    struct image_reference reference;
    struct image_known known;
    struct error ignored = ERROR_INIT;
    if (!loaded_parse(object, &image) || image.is_tag ||
        image_reference_parse(image.digest, &reference, &ignored) < 0)
        return;
    struct ranking replicas = {.digest = image.digest,
                               .count_max = LOADED_REPLICAS_MAX,
                               .architecture = image.architecture,
                               .prefers_permanent = true};
    uint64_t self = ranking_add_members(&replicas, agent->core);
    /* A prefetched copy could be removed at any time. Pulling it again makes it permanent. */
    if (ranking_has(&replicas, self) &&
        (!image_store_has(agent->image_store, &reference, &known) || known.is_prefetched))
        pulls_keep(agent, &image);
}

void loaded_reconcile(struct agent *agent)
{
    pulls_keep_begin(agent);
    CORE_OBJECTS_FOREACH (object, agent->core, KEY_PREFIX)
        keep(agent, object);
    pulls_keep_end(agent);
}

void loaded_changed(struct agent *agent, struct bytes key)
{
    size_t prefix_bytes = strlen(KEY_PREFIX);
    if (key.size_bytes > prefix_bytes && memcmp(key.data, KEY_PREFIX, prefix_bytes) == 0 &&
        agent->images->pulls != NULL)
        pulls_reconcile_soon(agent);
}
