#include "src/model/validation/formats.h"

#include <string.h>
#include <strings.h>

#include "base/address.h"
#include "base/array.h"
#include "base/ascii.h"
#include "base/assert.h"
#include "base/base64.h"
#include "base/memory.h"
#include "base/pod_rules.h"
#include "base/text.h"
#include "model/kind.h"
#include "model/pod/huge_pages.h"
#include "model/validation/suggest.h"

#define LABEL_CHARS_MAX     63
#define PORT_NAME_CHARS_MAX 15
#define IMAGE_CHARS_MAX     512

static bool is_lower(char c)
{
    return c >= 'a' && c <= 'z';
}

static bool is_alnum(char c)
{
    return is_lower(c) || is_digit(c) || (c >= 'A' && c <= 'Z');
}

/* Returns true for an RFC 1123 label: lowercase letters, digits and interior '-'. */
static bool is_label(const char *text, size_t count)
{
    if (count == 0 || count > LABEL_CHARS_MAX || text[0] == '-' || text[count - 1] == '-')
        return false;
    for (size_t i = 0; i < count; i++)
        if (!is_lower(text[i]) && !is_digit(text[i]) && text[i] != '-')
            return false;
    return true;
}

/* Returns true for an RFC 1123 subdomain. As in Kubernetes, only the total length is limited. */
static bool is_subdomain(const char *text, size_t count)
{
    if (count == 0 || count > MODEL_NAME_CHARS_MAX)
        return false;
    for (size_t i = 0; i < count; i++) {
        char c = text[i];
        if (!is_lower(c) && !is_digit(c) && c != '-' && c != '.')
            return false;
        bool first = i == 0 || text[i - 1] == '.', last = i + 1 == count || text[i + 1] == '.';
        if ((first || last) && (c == '-' || c == '.'))
            return false;
    }
    return true;
}

static bool is_label_value(const char *text)
{
    size_t count = strlen(text);
    if (count == 0)
        return true;
    if (count > LABEL_CHARS_MAX || !is_alnum(text[0]) || !is_alnum(text[count - 1]))
        return false;
    for (size_t i = 0; i < count; i++)
        if (!is_alnum(text[i]) && strchr("-_.", text[i]) == NULL)
            return false;
    return true;
}

static bool is_qualified(const char *text, bool any_case)
{
    const char *slash = strchr(text, '/');
    const char *name = text;
    if (slash != NULL) {
        char domain[MODEL_NAME_CHARS_MAX + 1];
        size_t count = (size_t)(slash - text);
        if (count > MODEL_NAME_CHARS_MAX)
            return false;
        for (size_t i = 0; i < count; i++)
            domain[i] = (char)(any_case && text[i] >= 'A' && text[i] <= 'Z' ? text[i] - 'A' + 'a'
                                                                            : text[i]);
        if (!is_subdomain(domain, count))
            return false;
        name = slash + 1;
    }
    return name[0] != '\0' && is_label_value(name);
}

/* Returns true for a valid port name (RFC 6335 5.1). */
static bool is_port_name(const char *text)
{
    size_t count = strlen(text);
    if (count > PORT_NAME_CHARS_MAX || !is_label(text, count) || strstr(text, "--") != NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        if (is_lower(text[i]))
            return true;
    return false;
}

static bool is_env_name(const char *text)
{
    for (const char *c = text; *c != '\0'; c++)
        if (*c < 0x20 || *c > 0x7e || *c == '=')
            return false;
    return text[0] != '\0';
}

/* Like `podrules_is_mount_path`, but also rejects ':', which suggests Docker's syntax. */
static bool is_mount_path(const char *text)
{
    return podrules_is_mount_path(text) && strchr(text, ':') == NULL;
}

char *model_path_clean(const char *path)
{
    char *clean = MEM_NEW_ARRAY(char, strlen(path) + sizeof("/"));
    char *end = clean;
    while (*path != '\0') {
        size_t count = strcspn(path, "/");
        if (count > 0 && !(count == 1 && path[0] == '.')) {
            *end++ = '/';
            memcpy(end, path, count);
            end += count;
        }
        path += count + (path[count] == '/');
    }
    if (end == clean)
        *end++ = '/';
    *end = '\0';
    return clean;
}

static bool is_ip(const char *text)
{
    struct address address;
    struct error error;
    bool both = strchr(text, '.') != NULL && strchr(text, ':') != NULL;
    return !both && text[0] != '[' && address_parse(text, 0, &address, &error) == 0;
}

static bool is_percent(const char *text)
{
    size_t digits = strspn(text, "0123456789");
    return digits > 0 && digits <= 4 && string_equal(text + digits, "%");
}

/* From linux/capability.h. */
static const char *const capability_names[] = {
    "ALL",
    "AUDIT_CONTROL",
    "AUDIT_READ",
    "AUDIT_WRITE",
    "BLOCK_SUSPEND",
    "BPF",
    "CHECKPOINT_RESTORE",
    "CHOWN",
    "DAC_OVERRIDE",
    "DAC_READ_SEARCH",
    "FOWNER",
    "FSETID",
    "IPC_LOCK",
    "IPC_OWNER",
    "KILL",
    "LEASE",
    "LINUX_IMMUTABLE",
    "MAC_ADMIN",
    "MAC_OVERRIDE",
    "MKNOD",
    "NET_ADMIN",
    "NET_BIND_SERVICE",
    "NET_BROADCAST",
    "NET_RAW",
    "PERFMON",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYSLOG",
    "SYS_ADMIN",
    "SYS_BOOT",
    "SYS_CHROOT",
    "SYS_MODULE",
    "SYS_NICE",
    "SYS_PACCT",
    "SYS_PTRACE",
    "SYS_RAWIO",
    "SYS_RESOURCE",
    "SYS_TIME",
    "SYS_TTY_CONFIG",
    "WAKE_ALARM",
};

#define CAPABILITIES_COUNT ARRAY_LENGTH(capability_names)

static bool is_capability(const char *text)
{
    if (strncasecmp(text, "CAP_", 4) == 0)
        text += 4;
    for (size_t i = 0; i < CAPABILITIES_COUNT; i++)
        if (strcasecmp(text, capability_names[i]) == 0)
            return true;
    return false;
}

const char *model_capability_suggest(const char *typed)
{
    struct model_nearest nearest;
    model_nearest_init(&nearest, typed);
    for (size_t i = 0; i < CAPABILITIES_COUNT; i++)
        model_nearest_offer(&nearest, capability_names[i]);
    return nearest.best;
}

enum model_resource_kind model_resource_kind(const char *name)
{
    /* Resource names in quotas may have these prefixes. */
    static const char *const prefixes[] = {"requests.", "limits."};
    const char *slash = strrchr(name, '/');
    name = slash != NULL ? slash + 1 : name;
    for (size_t i = 0; i < 2; i++)
        if (string_has_prefix(name, prefixes[i]))
            name += strlen(prefixes[i]);
    if (string_equal(name, "cpu") && slash == NULL)
        return MODEL_RESOURCE_CPU;
    if (string_equal(name, "storage") || (slash == NULL && model_huge_page_bytes(name) != 0) ||
        (slash == NULL && STRING_IS_ONE_OF(name, "memory", "ephemeral-storage")))
        return MODEL_RESOURCE_BYTES;
    return MODEL_RESOURCE_COUNT;
}

/* Returns true for cpu, memory, ephemeral-storage, huge pages or a device in a vendor domain other
 * than kubernetes.io. */
static bool is_resource(const char *text)
{
    static const char *const plain[] = {"cpu", "memory", "ephemeral-storage"};
    for (size_t i = 0; i < ARRAY_LENGTH(plain); i++)
        if (string_equal(text, plain[i]))
            return true;
    if (model_huge_page_bytes(text) != 0)
        return is_qualified(text, false);
    const char *slash = strchr(text, '/');
    if (slash == NULL || !is_qualified(text, false) || string_has_prefix(text, "requests."))
        return false;
    return !string_has_prefix(text, "kubernetes.io/") && strstr(text, ".kubernetes.io/") == NULL;
}

/* Follows IsConfigMapKey in Kubernetes. The kubelet reserves names that start with "..". */
static bool is_config_key(const char *text)
{
    size_t length = strlen(text);
    return length > 0 && length <= 253 && !string_has_prefix(text, "..") &&
           !string_equal(text, ".") &&
           strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") ==
               length;
}

static bool is_file_path(const char *text)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "/%s", text);
    return text[0] != '/' && !string_has_prefix(text, "..") && podrules_is_path(buf_text(&path)) &&
           path.size_bytes > 1;
}

/* Follows IsValidPathSegmentName in Kubernetes. */
static bool is_path_segment(const char *text)
{
    size_t length = strlen(text);
    for (size_t i = 0; i < length; i++)
        if ((unsigned char)text[i] < ' ' || text[i] == 0x7f)
            return false; /* The API rejects control characters in URLs. */
    return length > 0 && !STRING_IS_ONE_OF(text, ".", "..") && strpbrk(text, "/%") == NULL;
}

static bool is_dns_name(const char *text)
{
    size_t length = strlen(text);
    return is_subdomain(text, length > 0 && text[length - 1] == '.' ? length - 1 : length);
}

bool model_format_fits(enum model_format format, const char *text)
{
    switch (format) {
    case MODEL_FORMAT_ANY:
    case MODEL_FORMATS_COUNT:
        return true;
    case MODEL_FORMAT_LABEL_NAME:
        return podrules_is_label(text);
    case MODEL_FORMAT_SUBDOMAIN:
        return is_subdomain(text, strlen(text));
    case MODEL_FORMAT_DNS_NAME:
        return is_dns_name(text);
    case MODEL_FORMAT_QUALIFIED:
        return is_qualified(text, false);
    case MODEL_FORMAT_ANNOTATION:
        return is_qualified(text, true);
    case MODEL_FORMAT_LABEL_VALUE:
        return is_label_value(text);
    case MODEL_FORMAT_PORT_NAME:
    case MODEL_FORMAT_PORT:
        return is_port_name(text);
    case MODEL_FORMAT_ENV_NAME:
        return is_env_name(text);
    case MODEL_FORMAT_IMAGE:
        return strlen(text) <= IMAGE_CHARS_MAX && model_image_problem(text) == NULL;
    case MODEL_FORMAT_PATH:
        return podrules_is_path(text);
    case MODEL_FORMAT_MOUNT_PATH:
        return is_mount_path(text);
    case MODEL_FORMAT_IP:
        return is_ip(text);
    case MODEL_FORMAT_HEADER_NAME:
        return podrules_is_header_name(text);
    case MODEL_FORMAT_HEADER_VALUE:
        return podrules_is_header_value(text);
    case MODEL_FORMAT_CAPABILITY:
        return is_capability(text);
    case MODEL_FORMAT_RESOURCE:
        return is_resource(text);
    case MODEL_FORMAT_AMOUNT:
        return is_resource(text) || string_equal(text, "storage");
    case MODEL_FORMAT_PERCENT:
        return is_percent(text);
    case MODEL_FORMAT_CONFIG_KEY:
        return is_config_key(text);
    case MODEL_FORMAT_BASE64:
        return base64_is_valid(text);
    case MODEL_FORMAT_FILE_PATH:
        return is_file_path(text);
    case MODEL_FORMAT_PATH_SEGMENT:
        return is_path_segment(text);
    }
    return false;
}

const char *model_format_expected(enum model_format format)
{
    static const char *const expected[MODEL_FORMATS_COUNT] = {
        [MODEL_FORMAT_ANY] = "a string",
        [MODEL_FORMAT_LABEL_NAME] =
            "at most 63 lowercase letters, digits or interior '-', such as web-1",
        [MODEL_FORMAT_SUBDOMAIN] =
            "at most 253 lowercase letters, digits or interior '-' or '.', such as web-1",
        [MODEL_FORMAT_DNS_NAME] = "at most 253 lowercase letters, digits or interior '-' or '.', "
                                  "with an optional final '.', such as db.example.org",
        [MODEL_FORMAT_QUALIFIED] =
            "at most 63 letters, digits or interior '-', '_' or '.', with an "
            "optional domain prefix, such as app or example.com/app",
        [MODEL_FORMAT_ANNOTATION] = "at most 63 letters, digits or interior '-', '_' or '.', with "
                                    "an optional domain prefix, such as note or example.com/note",
        [MODEL_FORMAT_LABEL_VALUE] =
            "at most 63 letters, digits or interior '-', '_' or '.', such as v1.2",
        [MODEL_FORMAT_PORT_NAME] = "at most 15 lowercase letters, digits or single interior '-', "
                                   "with at least one letter, such as http",
        [MODEL_FORMAT_ENV_NAME] = "printable ASCII without '=', such as LOG_LEVEL",
        [MODEL_FORMAT_IMAGE] = "an image reference, such as registry.example/web:1",
        [MODEL_FORMAT_PATH] =
            "an absolute path without '..' or components over 255 bytes, such as /var/lib/web",
        [MODEL_FORMAT_MOUNT_PATH] = "an absolute path other than /, outside /proc, without '..', "
                                    "':' or components over 255 bytes, such as /data",
        [MODEL_FORMAT_IP] = "an IP address, such as 192.0.2.1",
        [MODEL_FORMAT_HEADER_NAME] = "an HTTP header name, such as X-Probe",
        [MODEL_FORMAT_HEADER_VALUE] = "one line without control characters",
        [MODEL_FORMAT_CAPABILITY] = "a Linux capability, such as NET_ADMIN",
        [MODEL_FORMAT_RESOURCE] =
            "cpu, memory, ephemeral-storage, hugepages-SIZE, or a device with its domain such "
            "as nvidia.com/gpu",
        [MODEL_FORMAT_AMOUNT] =
            "cpu, memory, ephemeral-storage, hugepages-SIZE, storage, or a device with its domain "
            "such as nvidia.com/gpu",
        [MODEL_FORMAT_PERCENT] = "a count or a percentage, such as 1 or 25%",
        [MODEL_FORMAT_CONFIG_KEY] = "at most 253 letters, digits, '-', '_' or '.', not starting "
                                    "with '..', such as app.conf",
        [MODEL_FORMAT_BASE64] = "padded base64, such as aGVsbG8=",
        [MODEL_FORMAT_FILE_PATH] = "a relative path without '..', such as conf.d/app.conf",
        [MODEL_FORMAT_PATH_SEGMENT] = "a name without '/' or '%', such as system:reader",
        [MODEL_FORMAT_PORT] = "a port number or the name of a container port, such as 8080 or http",
    };
    ASSERT((unsigned)format < MODEL_FORMATS_COUNT);
    return expected[format];
}

const char *model_format_name(enum model_format format)
{
    static const char *const names[MODEL_FORMATS_COUNT] = {
        [MODEL_FORMAT_ANY] = "any",
        [MODEL_FORMAT_LABEL_NAME] = "label-name",
        [MODEL_FORMAT_SUBDOMAIN] = "subdomain",
        [MODEL_FORMAT_DNS_NAME] = "dns-name",
        [MODEL_FORMAT_QUALIFIED] = "qualified",
        [MODEL_FORMAT_ANNOTATION] = "annotation",
        [MODEL_FORMAT_LABEL_VALUE] = "label-value",
        [MODEL_FORMAT_PORT_NAME] = "port-name",
        [MODEL_FORMAT_ENV_NAME] = "env-name",
        [MODEL_FORMAT_IMAGE] = "image",
        [MODEL_FORMAT_PATH] = "path",
        [MODEL_FORMAT_MOUNT_PATH] = "mount-path",
        [MODEL_FORMAT_IP] = "ip",
        [MODEL_FORMAT_HEADER_NAME] = "header-name",
        [MODEL_FORMAT_HEADER_VALUE] = "header-value",
        [MODEL_FORMAT_CAPABILITY] = "capability",
        [MODEL_FORMAT_RESOURCE] = "resource",
        [MODEL_FORMAT_AMOUNT] = "amount",
        [MODEL_FORMAT_PERCENT] = "percent",
        [MODEL_FORMAT_PORT] = "port",
        [MODEL_FORMAT_CONFIG_KEY] = "config-key",
        [MODEL_FORMAT_BASE64] = "base64",
        [MODEL_FORMAT_FILE_PATH] = "file-path",
        [MODEL_FORMAT_PATH_SEGMENT] = "path-segment",
    };
    ASSERT((unsigned)format < MODEL_FORMATS_COUNT);
    return names[format];
}
