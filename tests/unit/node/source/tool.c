/* For test_download.py: `source_tool ATTRIBUTES SECRET SCOPES STORE NAME` downloads a source into
 * an image store, and prints the directory of its files. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/bytes.h"
#include "source/download.h"
#include "worker/worker.h"

static int collect(void *listing, const void *data, size_t size_bytes, struct error *error)
{
    buf_append(listing, data, size_bytes);
    return 0;
}

static uint64_t locate(void *client, const struct image_tree_transfer *transfer)
{
    return 0;
}

static int read_file(void *client, struct image_tree_transfer *transfer, struct error *error)
{
    return source_client_read(client, transfer, error);
}

static int proceed(void *client, struct error *error)
{
    return 0;
}

static int download(struct source_client *client, const char *path, const char *name,
                    struct error *error)
{
    buf_auto_t listing = BUF_INIT;
    struct image_store *store = NULL;
    struct image *image = NULL;
    struct image_progress progress = {.total_bytes = 0};
    if (source_client_list(client, &(struct image_sink){&listing, collect}, error) < 0 ||
        image_store_open(path, &store, error) < 0)
        return -1;
    const struct image_tree tree = {name,   bytes_of_buf(&listing), client, locate, read_file,
                                    proceed};
    int result = image_tree_receive(store, &tree, &progress, error);
    if (result == 0 && (result = image_store_find(store, name, &image, error)) == 0)
        printf("%s/" IMAGE_TREE_DIRECTORY, image->lowerdirs.items[0]);
    image_free(image);
    image_store_close(store);
    return result;
}

int main(int argc, char **argv)
{
    struct error error = ERROR_INIT;
    struct source_client client = {.count = 0};
    int fds[2];
    if (argc != 6 || socketpair(AF_UNIX, SOCK_STREAM, 0, fds) < 0)
        return 2;
    signal(SIGPIPE, SIG_IGN);
    const pid_t child = fork();
    if (child == 0) {
        const struct source_options options = {json_loads(argv[1], 0, NULL),
                                               json_loads(argv[2], 0, NULL),
                                               (unsigned int)atoi(argv[3]), fds[1]};
        _exit(worker_filter_calls(WORKER_ACCESS_NETWORK, &error) < 0 ||
              source_serve(&options, &error) < 0);
    }
    if (child < 0)
        return 2;
    close(fds[1]);
    const bool is_done = source_client_open(&client, fds[0], &error) == 0 &&
                         download(&client, argv[4], argv[5], &error) == 0;
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
    source_clean_message(&error);
    fputs(is_done ? "" : error.message, stderr);
    return is_done ? 0 : 3;
}
