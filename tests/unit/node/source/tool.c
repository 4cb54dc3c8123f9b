/* For test_download.py: `source_tool ATTRIBUTES SECRET SCOPES` writes a source to stdout. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "source/download.h"
#include "worker/worker.h"

static void print_size(uint64_t size_bytes)
{
    fprintf(stderr, "size %llu\n", (unsigned long long)size_bytes);
}

int main(int argc, char **argv)
{
    struct error error = ERROR_INIT;
    if (argc != 4)
        return 2;
    signal(SIGPIPE, SIG_IGN);
    json_auto_t *attributes = json_loads(argv[1], 0, NULL), *secret = json_loads(argv[2], 0, NULL);
    const struct source_options options = {.attributes = attributes,
                                           .secret = secret,
                                           .scopes = (unsigned int)atoi(argv[3]),
                                           .directory = "root",
                                           .out_fd = STDOUT_FILENO,
                                           .on_size = print_size};
    if (worker_filter_calls(WORKER_ACCESS_NETWORK, &error) == 0 &&
        source_download(&options, &error) == 0)
        _exit(0);
    fprintf(stderr, "%s\n", error.message);
    _exit(3);
}
