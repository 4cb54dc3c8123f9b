#include "obtain.h"

#include <stdio.h>
#include <string.h>

#include "imagescope.h"
#include "logins.h"
#include "registry/registry.h"

bool obtain_order_equal(const struct obtain_order *a, const struct obtain_order *b)
{
    return strcmp(a->image, b->image) == 0 && strcmp(a->twin_digest, b->twin_digest) == 0 &&
           strcmp(a->loaded.digest, b->loaded.digest) == 0 && strcmp(a->secrets, b->secrets) == 0;
}

static int pull(struct agent *agent, const char *reference, const char *name,
                const struct peers_options *from, struct image_progress *progress,
                struct error *error)
{
    char digest[IMAGE_DIGEST_BYTES_MAX];
    const struct image_load_options options = {.name = name};
    struct peers *peers = peers_new(from);
    int result = image_store_pull(agent->images, reference, peers_source(peers), &options, progress,
                                  digest, error);
    peers_free(peers);
    return result;
}

/* Fetches a manually loaded image from peers, by digest, and stores it under its name. */
static int obtain_loaded(struct agent *agent, const struct loaded_image *loaded,
                         struct peers_options *from, struct image_progress *progress,
                         struct error *error)
{
    char reference[IMAGE_REFERENCE_BYTES_MAX + IMAGE_DIGEST_BYTES_MAX];
    (void)snprintf(reference, sizeof(reference), "%s@%s", loaded->name, loaded->digest);
    from->loaded = loaded;
    return pull(agent, reference, loaded->name, from, progress, error);
}

/* Pulls from a registry, and records who may use the image. A public image stays public. */
static int pull_and_grant(struct agent *agent, const char *text, struct peers_options *from,
                          struct image_progress *progress, struct error *error)
{
    const char *data_dir = agent->options->data_dir;
    struct image_reference reference;
    struct image_known before, known;
    if (image_reference_parse(text, &reference, error) < 0)
        return -1;
    bool has = image_store_has(agent->images, &reference, &before);
    bool was_public = has && imagescope_is_granted(data_dir, &before, "");
    /* A replica of a running version may get the manifest from a peer. That proves that its
     * namespace has access, but not that the image is public. */
    bool pinned = from->twin_digest[0] != '\0';
    from->authorizes = !pinned && !(has && reference.digest[0] != '\0' &&
                                    imagescope_is_granted(data_dir, &before, from->secrets));
    if (pull(agent, text, NULL, from, progress, error) < 0)
        return -1;
    if ((!from->authorizes && from->secrets[0] == '\0') ||
        !image_store_has(agent->images, &reference, &known) ||
        (was_public && strcmp(before.id, known.id) == 0))
        return 0;
    return imagescope_grant(data_dir, agent->images, &known, from->secrets, error);
}

/* Fetches from peers and the image's registry. An image with a pinned digest is stored without its
 * tag, which may refer to another image by now. */
static int obtain_registered(struct agent *agent, const struct obtain_order *order,
                             struct peers_options *from, struct image_progress *progress,
                             struct error *error)
{
    const char *digest = order->twin_digest;
    struct buf missing = BUF_INIT;
    const struct registry_options options = {
        .config_file = agent->options->registries_file,
        .docker_config_file = REGISTRY_DOCKER_CONFIG_FILE,
        .logins = logins_read(agent, order->secrets, &missing),
        .cancelled = &progress->cancelled,
    };
    char reference[IMAGE_REFERENCE_BYTES_MAX + IMAGE_DIGEST_BYTES_MAX];
    struct registry *registry = NULL;
    (void)snprintf(reference, sizeof(reference), "%s%s%s", order->image,
                   digest[0] != '\0' ? "@" : "", digest);
    int result = registry_new(&options, order->image, &registry, error);
    if (result == 0) {
        from->registry = registry_source(registry);
        from->twin_digest = digest;
        result = pull_and_grant(agent, reference, from, progress, error);
    }
    if (result < 0 && missing.size_bytes > 0) {
        const struct error refused = *error;
        (void)error_set(error, refused.code, "%s%s", refused.message, buf_text(&missing));
    }
    registry_free(registry);
    json_decref(options.logins);
    buf_fini(&missing);
    return result;
}

int obtain(struct agent *agent, const struct obtain_order *order, struct image_progress *progress,
           struct peers_news *news, struct error *error)
{
    struct peers_options from = {.jobs = agent->jobs,
                                 .image = order->image,
                                 .secrets = order->secrets,
                                 .twin_digest = "",
                                 .cancelled = &progress->cancelled,
                                 .news = news};
    const char *loaded = order->loaded.digest;
    if (loaded[0] != '\0' &&
        (order->twin_digest[0] == '\0' || strcmp(order->twin_digest, loaded) == 0))
        return obtain_loaded(agent, &order->loaded, &from, progress, error);
    return obtain_registered(agent, order, &from, progress, error);
}
