/* Performs one pull, on the thread that pulls.c has started. It also records which namespaces may
 * use the image (image_scope.h). */
#include "src/agent/images/fetch.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "image/repair.h"
#include "model/pod/build_pod.h"
#include "registry/registry.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/image_scope.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/images/pause_image.h"
#include "src/agent/images/pull_secrets.h"
#include "src/agent/images/sources/receive.h"

bool fetch_request_equal(const struct fetch_request *a, const struct fetch_request *b)
{
    return string_equal(a->image, b->image) && string_equal(a->pinned_digest, b->pinned_digest) &&
           string_equal(a->loaded.digest, b->loaded.digest) &&
           string_equal(a->secrets, b->secrets) && (a->source == NULL) == (b->source == NULL) &&
           a->checks_layers == b->checks_layers;
}

static int pull(struct agent *agent, const char *reference,
                const struct image_load_options *options, const struct peers_options *from,
                struct image_progress *progress, struct error *error)
{
    char digest[IMAGE_DIGEST_BYTES_MAX];
    struct peers *peers = peers_new(from);
    int result = image_store_pull(agent->image_store, reference, peers_source(peers), options,
                                  progress, digest, error);
    peers_free(peers);
    return result;
}

/* Fetches a manually loaded image from peers, by digest, and stores it under its name. */
static int fetch_loaded(struct agent *agent, const struct fetch_request *request,
                        struct peers_options *from, struct image_progress *progress,
                        struct error *error)
{
    const struct loaded_image *loaded = &request->loaded;
    const struct image_load_options options = {.name = loaded->name, .prefetch = request->prefetch};
    char reference[IMAGE_REFERENCE_BYTES_MAX + IMAGE_DIGEST_BYTES_MAX];
    TEXT_FORMAT(reference, "%s@%s", loaded->name, loaded->digest);
    from->loaded = loaded;
    return pull(agent, reference, &options, from, progress, error);
}

static int make_private(void *context, const char *id, struct error *error)
{
    const struct agent *agent = context;
    return image_scope_prepare(agent->options->data_dir, agent->image_store, id, error);
}

/* Pulls from a registry, and records who may use the image. A public image stays public. */
static int pull_and_grant(struct agent *agent, const char *text, struct image_prefetch prefetch,
                          struct peers_options *from, struct image_progress *progress,
                          struct error *error)
{
    const char *data_dir = agent->options->data_dir;
    struct image_reference reference;
    struct image_known before, known;
    if (image_reference_parse(text, &reference, error) < 0)
        return -1;
    bool has = image_store_has(agent->image_store, &reference, &before);
    bool was_public = has && image_scope_is_granted(data_dir, &before, "");
    /* With a pinned digest, the manifest may come from a peer. Such a pull shows that the namespace
     * has access, but not that the image is public. */
    bool pinned = from->pinned_digest[0] != '\0';
    from->authorizes =
        !pinned && !(has && reference.digest[0] != '\0' &&
                     image_scope_is_usable(data_dir, &before, &reference, from->secrets));
    const struct image_load_options options = {
        .prefetch = prefetch, .before_add = make_private, .context = agent};
    if (pull(agent, text, &options, from, progress, error) < 0)
        return -1;
    if (!image_store_has(agent->image_store, &reference, &known))
        return 0;
    if ((pinned || from->authorizes) &&
        image_scope_add_origin(data_dir, &known, reference.name, error) < 0)
        return -1;
    if ((was_public && string_equal(before.id, known.id)) ||
        (!from->authorizes && from->secrets[0] == '\0'))
        return 0;
    return image_scope_grant(data_dir, &known, from->secrets, error);
}

/* Fetches from peers and the image's registry. An image with a pinned digest is stored without its
 * tag, which may refer to another image by now. */
static int fetch_from_registry(struct agent *agent, const struct fetch_request *request,
                               struct peers_options *from, struct image_progress *progress,
                               struct error *error)
{
    const char *digest = request->pinned_digest;
    buf_auto_t missing = BUF_INIT;
    const struct registry_options options = {
        .config_file = agent->options->registries_file,
        .docker_config_file = REGISTRY_DOCKER_CONFIG_FILE,
        .store = agent->image_store,
        .logins = pull_secrets_read(agent, request->secrets, &missing),
        .cancelled = &progress->cancelled,
    };
    char reference[IMAGE_REFERENCE_BYTES_MAX + IMAGE_DIGEST_BYTES_MAX];
    struct registry *registry = NULL;
    TEXT_FORMAT(reference, "%.*s%s%s", (int)strcspn(request->image, digest[0] != '\0' ? "@" : ""),
                request->image, digest[0] != '\0' ? "@" : "", digest);
    int result = registry_new(&options, request->image, &registry, error);
    if (result == 0) {
        from->registry = registry_source(registry);
        from->pinned_digest = digest;
        result = pull_and_grant(agent, reference, request->prefetch, from, progress, error);
    }
    if (result < 0 && missing.size_bytes > 0) {
        const struct error rejected = *error;
        error_set_cause(error, rejected.code, rejected.cause, "%s%s", rejected.message,
                        buf_text(&missing));
    }
    registry_free(registry);
    json_decref(options.logins);
    return result;
}

/* Whatever the stored blobs cannot repair is left to the pull. */
static void check_layers(struct image_store *store, const char *image,
                         struct image_progress *progress)
{
    struct image_reference reference;
    struct image_known known;
    struct image_strings checked = {.items = NULL};
    if (image_reference_parse(image, &reference, &ERROR_INIT) < 0 ||
        !image_store_has(store, &reference, &known))
        return;
    image_store_check(store, &reference, IMAGE_CHECK_QUICK, &checked, &progress->cancelled);
    image_strings_fini(&checked);
    if (!image_store_has_layers(store, &reference, &known))
        (void)image_store_repair(store, known.manifest_digest, progress, &ERROR_INIT);
}

int fetch_image(struct agent *agent, const struct fetch_request *request,
                struct image_progress *progress, struct peers_progress *peer_progress,
                struct error *error)
{
    struct peers_options from = {.jobs = agent->jobs,
                                 .image = request->image,
                                 .secrets = request->secrets,
                                 .pinned_digest = "",
                                 .proofs = agent->images->proofs,
                                 .cancelled = &progress->cancelled,
                                 .progress = peer_progress};
    const char *loaded = request->loaded.digest;
    if (request->checks_layers)
        check_layers(agent->image_store, request->image, progress);
    if (request->source != NULL)
        return source_receive(agent, request, progress, peer_progress, error);
    if (string_equal(request->image, MODEL_BUILD_IMAGE))
        return pause_image_create(agent, error);
    if (loaded[0] != '\0' &&
        (request->pinned_digest[0] == '\0' || string_equal(request->pinned_digest, loaded)))
        return fetch_loaded(agent, request, &from, progress, error);
    return fetch_from_registry(agent, request, &from, progress, error);
}
