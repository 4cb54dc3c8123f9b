/* Helpers shared by the image commands. */
#ifndef SHOAL_CLI_IMAGES_H
#define SHOAL_CLI_IMAGES_H

#include <stdint.h>
#include <stdio.h>

#include "cli_internal.h"
#include "client/client.h"

/* Requests that the agent pull an image, shows progress, and prints the node that has it. */
int cli_pull_image(struct cli *cli, struct client *client, const char *image, struct error *error);
/* Uploads an image archive to the agent. */
int cli_send_images(struct cli *cli, struct client *client, FILE *file, uint64_t size_bytes,
                    struct error *error);

/* These append the API path of an image's manifest, and of one of its blobs. */
void images_manifest_path(const char *image, struct buf *path);
void images_blob_path(const char *image, const char *digest, uint64_t size_bytes, struct buf *path);

#endif
