/* Writes the installed files, and reads the options of the installed agent. */
#include "src/cmd/installation.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/array.h"
#include "base/text.h"
#include "os/program.h"

#define FLAGS_VARIABLE "SHOAL_AGENT="
#define SEPARATORS     " \t\r\n\\\"'"

/* ---- Atomic file replacement */

static int finish_file(int fd, const char *temporary, const char *path, struct error *error)
{
    bool written = fsync(fd) == 0;
    written = close(fd) == 0 && written && rename(temporary, path) == 0;
    if (written)
        return 0;
    int code = errno;
    (void)unlink(temporary);
    return error_set_errno(error, code, "cannot write %s", path);
}

static int begin_file(const char *path, mode_t mode, char temporary[static PATH_MAX],
                      struct error *error)
{
    snprintf(temporary, PATH_MAX, "%s.new", path);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    if (fd < 0 || fchmod(fd, mode) < 0)
        return error_set_errno(error, errno, "cannot write %s", path);
    return fd;
}

int installation_write(const char *path, const void *data, size_t size_bytes, mode_t mode,
                       struct error *error)
{
    char temporary[PATH_MAX];
    int fd = begin_file(path, mode, temporary, error);
    if (fd < 0)
        return -1;
    if (write(fd, data, size_bytes) != (ssize_t)size_bytes) {
        int code = errno;
        close(fd);
        (void)unlink(temporary);
        return error_set_errno(error, code, "cannot write %s", path);
    }
    return finish_file(fd, temporary, path, error);
}

int installation_copy(const char *from, const char *to, mode_t mode, struct error *error)
{
    char temporary[PATH_MAX];
    struct stat source, target;
    int source_fd = open(from, O_RDONLY | O_CLOEXEC);
    if (source_fd < 0 || fstat(source_fd, &source) < 0)
        return error_set_errno(error, errno, "cannot read %s", from);
    bool same =
        stat(to, &target) == 0 && target.st_dev == source.st_dev && target.st_ino == source.st_ino;
    int fd = same ? -1 : begin_file(to, mode, temporary, error);
    int result = fd < 0 && !same ? -1 : 0;
    off_t done = 0;
    while (fd >= 0 && done < source.st_size)
        if (sendfile(fd, source_fd, &done, (size_t)(source.st_size - done)) <= 0)
            break;
    close(source_fd);
    if (fd < 0)
        return result;
    if (done == source.st_size)
        return finish_file(fd, temporary, to, error);
    close(fd);
    (void)unlink(temporary);
    return error_set(error, ERROR_IO, "cannot copy %s to %s", from, to);
}

/* ---- The service */

static const char **find_setting(struct installation *installation, const char *option)
{
    const struct {
        const char *option, **setting;
    } settings[] = {
        {"--data-dir", &installation->data_dir},
        {"--run-dir", &installation->run_dir},
        {"--log-dir", &installation->log_dir},
        {"--cgroup-parent", &installation->cgroup_parent},
        {"--listen", &installation->listen},
        {"--pod-cidr", &installation->pod_cidr},
        {"--api-port", &installation->api_port},
        {"--http-port", &installation->http_port},
        {"--https-port", &installation->https_port},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(settings); i++)
        if (string_equal(option, settings[i].option))
            return settings[i].setting;
    return NULL;
}

/* Parses the agent's options, which may be edited by hand: "--name value" or "--name=value". */
static void parse_flags(struct installation *installation)
{
    const char **pending = NULL;
    char *rest = NULL;
    for (char *word = strtok_r(installation->text, SEPARATORS, &rest); word != NULL;
         word = strtok_r(NULL, SEPARATORS, &rest)) {
        if (pending != NULL) {
            *pending = word;
            pending = NULL;
            continue;
        }
        pending = find_setting(installation, strsep(&word, "="));
        if (pending != NULL && word != NULL && word[0] != '\0') {
            *pending = word;
            pending = NULL;
        }
    }
}

/* Reads the last assignment of SHOAL_AGENT, which is the one that systemd uses. */
int installation_read(struct installation *installation, struct error *error)
{
    char line[FLAGS_BYTES_MAX];
    bool continued = false;
    *installation = (struct installation){.data_dir = AGENT_DATA_DIR_DEFAULT,
                                          .run_dir = AGENT_RUN_DIR_DEFAULT,
                                          .cgroup_parent = "shoal"};
    FILE *file = fopen(FLAGS, "re");
    if (file == NULL && errno != ENOENT)
        return error_set_errno(error, errno, "cannot read " FLAGS);
    if (file == NULL)
        return 0;
    while (fgets(line, sizeof(line), file) != NULL) {
        const char *start = line + strspn(line, " \t");
        size_t used = continued ? strlen(installation->text) : 0;
        if (!continued && !string_has_prefix(start, FLAGS_VARIABLE))
            continue;
        snprintf(installation->text + used, sizeof(installation->text) - used, "%s",
                 continued ? start : start + strlen(FLAGS_VARIABLE));
        continued = strstr(line, "\\\n") != NULL;
    }
    (void)fclose(file);
    parse_flags(installation);
    return 0;
}

int service_control(const char *command, struct error *error)
{
    int status = program_run(command, PROGRAM_SHOW_ALL, error);
    return status <= 0 ? status
                       : error_set(error, ERROR_UNAVAILABLE,
                                   "%s failed; see `journalctl -u shoal -n 20`", command);
}
