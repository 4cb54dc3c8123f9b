#include "src/agent/service_manager.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"
#include "src/agent/agent_internal.h"

#define LOG_LINE_BYTES_MAX 1400

static struct sockaddr_un notify_address = {.sun_family = AF_UNIX};
static size_t notify_path_bytes; /* 0 if there is no service manager to notify. */
static bool logs_to_journal;

/* JOURNAL_STREAM is inherited, so it counts only if it names our stderr (systemd.exec(5)). */
static bool stderr_is_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    char expected[48];
    struct stat info;
    if (stream == NULL || fstat(STDERR_FILENO, &info) < 0)
        return false;
    TEXT_FORMAT(expected, "%llu:%llu", (unsigned long long)info.st_dev,
                (unsigned long long)info.st_ino);
    return string_equal(stream, expected);
}

void service_manager_init(void)
{
    const char *path = getenv("NOTIFY_SOCKET");
    logs_to_journal = stderr_is_journal();
    if (path != NULL && strlen(path) < sizeof(notify_address.sun_path)) {
        notify_path_bytes = strlen(path);
        memcpy(notify_address.sun_path, path, notify_path_bytes);
        if (path[0] == '@') /* An abstract socket. */
            notify_address.sun_path[0] = '\0';
    }
    (void)unsetenv("NOTIFY_SOCKET");
}

void service_manager_ready(const char *status)
{
    char text[LOG_LINE_BYTES_MAX];
    int fd = notify_path_bytes > 0 ? socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    if (fd < 0)
        return;
    TEXT_FORMAT(text, "READY=1\nSTATUS=%.*s", (int)strcspn(status, "\n"), status);
    (void)sendto(fd, text, strlen(text), 0, (const struct sockaddr *)&notify_address,
                 (socklen_t)(offsetof(struct sockaddr_un, sun_path) + notify_path_bytes));
    close(fd);
}

const char *agent_error_prefix(void)
{
    return stderr_is_journal() ? "<3>" : "";
}

void agent_log_at(enum agent_priority priority, const char *format, ...)
{
    char text[LOG_LINE_BYTES_MAX];
    struct timespec now;
    struct tm utc;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (logs_to_journal) {
        fprintf(stderr, "<%d>%s\n", (int)priority, text);
        return;
    }
    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &utc);
    fprintf(stderr, "%04d-%02d-%02dT%02d:%02d:%02d.%03ldZ %s\n", utc.tm_year + 1900, utc.tm_mon + 1,
            utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec, now.tv_nsec / 1000000, text);
}
