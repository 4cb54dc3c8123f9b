#include "src/node/image/format/config.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/reference.h"
#include "src/node/image/format/json.h"
#include "src/node/image/string_list.h"

void config_fini(struct image_config *config)
{
    image_strings_fini(&config->entrypoint);
    image_strings_fini(&config->command);
    image_strings_fini(&config->env);
    image_strings_fini(&config->volumes);
    image_strings_fini(&config->health_check.command);
    mem_free(config->working_dir);
    mem_free(config->user);
    mem_free(config->stop_signal);
    mem_free(config->architecture);
    mem_free(config->os);
    *config = (struct image_config){.user = NULL};
}

/* Checks the types of the settings that Shoal does not use. */
static int check_unused(const json_t *settings, struct error *error)
{
    json_t *ignored = NULL;
    json_t *labels = NULL;
    if (json_get_object(settings, "ExposedPorts", &ignored, error) < 0 ||
        json_get_object(settings, "Labels", &labels, error) < 0)
        return -1;
    JSON_OBJECT_FOREACH (key, value, labels) {
        if (!json_is_string(value))
            return error_set(error, ERROR_CORRUPT,
                             "the value of a label in the image is not a string");
    }
    return 0;
}

static int parse_volumes(const json_t *settings, struct image_strings *paths, struct error *error)
{
    json_t *volumes = NULL;
    if (json_get_object(settings, "Volumes", &volumes, error) < 0)
        return -1;
    JSON_OBJECT_FOREACH (path, value, volumes)
        image_strings_add(paths, path);
    return 0;
}

static uint64_t positive_at(const json_t *object, const char *key)
{
    json_int_t number = json_integer_value(json_object_get(object, key));
    return number > 0 ? (uint64_t)number : 0;
}

/* A malformed check counts as none, because it is not part of the OCI specification. */
static void parse_health_check(const json_t *settings, struct image_health_check *check)
{
    const json_t *object = json_object_get(settings, "Healthcheck");
    struct image_strings test = {.items = NULL};
    struct error ignored = ERROR_INIT;
    bool is_valid = json_get_strings(object, "Test", &test, &ignored) == 0 && test.count > 1 &&
                    test.items[1][0] != '\0';
    if (is_valid && string_equal(test.items[0], "CMD-SHELL")) {
        is_valid = json_get_strings(settings, "Shell", &check->command, &ignored) == 0;
        if (check->command.count == 0) {
            image_strings_add(&check->command, "/bin/sh");
            image_strings_add(&check->command, "-c");
        }
    } else {
        is_valid = is_valid && string_equal(test.items[0], "CMD");
    }
    for (size_t i = 1; is_valid && i < test.count; i++)
        image_strings_add(&check->command, test.items[i]);
    if (!is_valid)
        image_strings_fini(&check->command);
    check->interval_ms = positive_at(object, "Interval") / 1000000;
    check->timeout_ms = positive_at(object, "Timeout") / 1000000;
    check->start_period_ms = positive_at(object, "StartPeriod") / 1000000;
    check->retries = positive_at(object, "Retries");
    image_strings_fini(&test);
}

static int parse_settings(const json_t *root, struct image_config *config, struct error *error)
{
    json_t *settings = NULL;
    if (json_get_object(root, "config", &settings, error) < 0 ||
        json_get_strings(settings, "Entrypoint", &config->entrypoint, error) < 0 ||
        json_get_strings(settings, "Cmd", &config->command, error) < 0 ||
        json_get_strings(settings, "Env", &config->env, error) < 0 ||
        parse_volumes(settings, &config->volumes, error) < 0 ||
        json_copy_text(settings, "WorkingDir", &config->working_dir, error) < 0 ||
        json_copy_text(settings, "User", &config->user, error) < 0 ||
        json_copy_text(settings, "StopSignal", &config->stop_signal, error) < 0)
        return -1;
    parse_health_check(settings, &config->health_check);
    return check_unused(settings, error);
}

static int parse_diff_ids(const json_t *root, struct image_strings *diff_ids, struct error *error)
{
    json_t *rootfs = NULL;
    const char *type = NULL;
    char quoted[QUOTED_BYTES_MAX];
    if (json_get_object(root, "rootfs", &rootfs, error) < 0)
        return -1;
    if (rootfs == NULL)
        return error_set(error, ERROR_CORRUPT,
                         "\"rootfs\" is missing, so this is not a container image");
    if (json_get_text(rootfs, "type", &type, error) < 0)
        return -1;
    if (!string_equal(type, "layers"))
        return error_set(error, ERROR_UNSUPPORTED,
                         "unsupported rootfs type \"%s\": expected \"layers\"",
                         text_quote(type, quoted));
    if (json_get_strings(rootfs, "diff_ids", diff_ids, error) < 0)
        return -1;
    for (size_t i = 0; i < diff_ids->count; i++)
        if (!image_digest_is_valid(diff_ids->items[i]))
            return error_set(error, ERROR_UNSUPPORTED, "diff ID \"%s\" is not a sha256 digest",
                             text_quote(diff_ids->items[i], quoted));
    return 0;
}

int config_parse(const char *text, size_t size_bytes, struct image_config *ret_config,
                 struct image_strings *ret_diff_ids, struct error *error)
{
    struct image_config config = {.user = NULL};
    struct image_strings diff_ids = {.items = NULL};
    json_auto_t *root = NULL;
    const char *created = NULL; /* Only its type is checked. */
    if (json_check_values(text, size_bytes, error) < 0)
        return error_prefix(error, "image configuration");
    if (json_object_parse(text, size_bytes, "the image configuration", &root, error) < 0)
        return -1;
    int result = json_copy_text(root, "architecture", &config.architecture, error);
    if (result == 0)
        result = json_copy_text(root, "os", &config.os, error);
    if (result == 0)
        result = json_get_text(root, "created", &created, error);
    if (result == 0)
        result = parse_settings(root, &config, error);
    if (result == 0)
        result = parse_diff_ids(root, &diff_ids, error);
    if (result < 0) {
        config_fini(&config);
        image_strings_fini(&diff_ids);
        return error_prefix(error, "image configuration");
    }
    *ret_config = config;
    *ret_diff_ids = diff_ids;
    return 0;
}

/* The C library reserves signals 32 and 33, so programs see this range (signal(7)). */
#define REALTIME_FIRST 34
#define REALTIME_LAST  64

/* Returns 0 unless `text` is a decimal number from 1 to `number_max`. */
static int parse_number(const char *text, int number_max)
{
    size_t digits = strspn(text, "0123456789");
    long number = digits <= 2 && text[digits] == '\0' ? strtol(text, NULL, 10) : 0;
    return number <= number_max ? (int)number : 0;
}

int image_stop_signal(const char *text)
{
    static const struct {
        const char *name;
        int number;
    } signals[] = {
        {"ABRT", SIGABRT},
        {"ALRM", SIGALRM},
        {"BUS", SIGBUS},
        {"CHLD", SIGCHLD},
        {"CLD", SIGCHLD},
        {"CONT", SIGCONT},
        {"FPE", SIGFPE},
        {"HUP", SIGHUP},
        {"ILL", SIGILL},
        {"INT", SIGINT},
        {"IO", SIGIO},
        {"IOT", SIGABRT},
        {"KILL", SIGKILL},
        {"PIPE", SIGPIPE},
        {"POLL", SIGPOLL},
        {"PROF", SIGPROF},
        {"PWR", SIGPWR},
        {"QUIT", SIGQUIT},
        {"SEGV", SIGSEGV},
        {"STKFLT", SIGSTKFLT},
        {"STOP", SIGSTOP},
        {"SYS", SIGSYS},
        {"TERM", SIGTERM},
        {"TRAP", SIGTRAP},
        {"TSTP", SIGTSTP},
        {"TTIN", SIGTTIN},
        {"TTOU", SIGTTOU},
        {"URG", SIGURG},
        {"USR1", SIGUSR1},
        {"USR2", SIGUSR2},
        {"VTALRM", SIGVTALRM},
        {"WINCH", SIGWINCH},
        {"XCPU", SIGXCPU},
        {"XFSZ", SIGXFSZ},
        {"RTMIN", REALTIME_FIRST},
        {"RTMAX", REALTIME_LAST},
    };
    const char *name = strncasecmp(text, "SIG", 3) == 0 ? text + 3 : text;
    for (size_t i = 0; i < ARRAY_LENGTH(signals); i++)
        if (strcasecmp(name, signals[i].name) == 0)
            return signals[i].number;
    bool counts_up = strncasecmp(name, "RTMIN+", 6) == 0;
    if (!counts_up && strncasecmp(name, "RTMAX-", 6) != 0)
        return parse_number(text, REALTIME_LAST);
    int offset = parse_number(name + 6, REALTIME_LAST - REALTIME_FIRST);
    return offset == 0 ? 0 : counts_up ? REALTIME_FIRST + offset : REALTIME_LAST - offset;
}
