/* Connects `shoal image push` to the registry client. */
#include <unistd.h>

#include "registry/registry.h"
#include "src/cmd/cmd_internal.h"

int image_push(const struct cli_push *push, struct buf *digest, struct error *error)
{
    char text[IMAGE_DIGEST_BYTES_MAX];
    const struct registry_options options = {
        .config_file = access(REGISTRY_CONFIG_FILE, R_OK) == 0 ? REGISTRY_CONFIG_FILE : NULL,
        .docker_config_file = push->docker_config_file,
    };
    const struct registry_push request = {
        .reference = push->reference,
        .manifest = push->manifest,
        .login = push->login,
        .temporary_dir = push->temporary_dir,
        .context = push->context,
        .write_blob = push->write_blob,
    };
    if (registry_push(&options, &request, text, error) < 0)
        return -1;
    buf_append_text(digest, text);
    return 0;
}
