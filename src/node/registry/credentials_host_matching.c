#include "src/node/registry/credentials_host_matching.h"

#include <fnmatch.h>
#include <openssl/evp.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "http1/url.h"

bool registry_is_hub(const char *host)
{
    static const char *const names[] = {"docker.io", "index.docker.io", "registry-1.docker.io",
                                        NULL};
    return string_in_list(host, names);
}

void credentials_fini(struct credentials *credentials)
{
    mem_free(credentials->user);
    mem_free(credentials->password);
    mem_free(credentials->identity_token);
    *credentials = (struct credentials){.user = NULL};
}

/* Copies a host with '.' replaced by '/', so that FNM_PATHNAME keeps '*' within one label. Returns
 * false if it is too long. */
static bool split_labels(const char *host, size_t size_bytes,
                         char labels[static HTTP_AUTHORITY_BYTES_MAX])
{
    if (size_bytes >= HTTP_AUTHORITY_BYTES_MAX)
        return false;
    for (size_t i = 0; i < size_bytes; i++)
        labels[i] = host[i] == '.' ? '/' : host[i];
    labels[size_bytes] = '\0';
    return true;
}

static bool host_fits(const char *host, size_t size_bytes, const char *authority)
{
    char pattern[HTTP_AUTHORITY_BYTES_MAX], labels[HTTP_AUTHORITY_BYTES_MAX];
    char name[HTTP_AUTHORITY_BYTES_MAX];
    if (!split_labels(host, size_bytes, pattern) ||
        !split_labels(authority, strlen(authority), labels))
        return false;
    memcpy(name, host, size_bytes);
    name[size_bytes] = '\0';
    return fnmatch(pattern, labels, FNM_PATHNAME | FNM_NOESCAPE) == 0 ||
           (registry_is_hub(name) && registry_is_hub(authority));
}

/* Returns the length of the repository path in `key`, or -1 if the key does not match. */
static int path_that_fits(const char *key, const char *authority, const char *repository)
{
    const char *scheme = strstr(key, "://");
    const char *host = scheme != NULL ? scheme + 3 : key;
    size_t host_bytes = strcspn(host, "/");
    const char *path = host + host_bytes + strspn(host + host_bytes, "/");
    size_t path_bytes = strlen(path);
    while (path_bytes > 0 && path[path_bytes - 1] == '/')
        path_bytes--;
    /* Ignore the "/v1" or "/v2" that ends Docker's own keys. */
    if (path_bytes == 2 && (memcmp(path, "v1", 2) == 0 || memcmp(path, "v2", 2) == 0))
        path_bytes = 0;
    bool below =
        strncmp(path, repository, path_bytes) == 0 &&
        (path_bytes == 0 || repository[path_bytes] == '/' || repository[path_bytes] == '\0');
    return below && host_fits(host, host_bytes, authority) ? (int)path_bytes : -1;
}

const json_t *registry_find_host(const json_t *hosts, const char *authority)
{
    JSON_OBJECT_FOREACH (key, entry, (json_t *)(uintptr_t)hosts) {
        if (path_that_fits(key, authority, "") == 0)
            return entry;
    }
    return NULL;
}

/* Decodes a base64 "user:password" pair. */
static void decode_pair(const char *encoded, struct credentials *credentials)
{
    size_t encoded_bytes = strlen(encoded);
    MEM_AUTO uint8_t *text = mem_alloc(encoded_bytes + 4, 1);
    int size = encoded_bytes < 1 << 16
                   ? EVP_DecodeBlock(text, (const unsigned char *)encoded, (int)encoded_bytes)
                   : -1;
    const char *colon = size > 0 ? strchr((char *)text, ':') : NULL;
    if (colon != NULL) {
        credentials->user = mem_strndup((char *)text, (size_t)(colon - (char *)text));
        /* The base64 padding decodes to NULs, which end the string. */
        credentials->password = mem_strdup(colon + 1);
    }
}

static void copy_string(const json_t *object, const char *key, char **text)
{
    const char *value = json_string_value(json_object_get(object, key));
    if (value != NULL && value[0] != '\0') {
        mem_free(*text);
        *text = mem_strdup(value);
    }
}

static struct credentials credentials_of(const json_t *entry)
{
    struct credentials credentials = {.user = NULL};
    const json_t *auth = json_object_get(entry, "auth");
    if (json_is_object(auth)) /* registries.yaml nests the fields under "auth". */
        entry = auth;
    const char *pair = json_string_value(json_object_get(entry, "auth"));
    if (pair != NULL)
        decode_pair(pair, &credentials);
    copy_string(entry, "username", &credentials.user);
    copy_string(entry, "password", &credentials.password);
    copy_string(entry, "identity_token", &credentials.identity_token);
    /* The spelling in config.json. */
    copy_string(entry, "identitytoken", &credentials.identity_token);
    return credentials;
}

void credentials_add(struct credentials_list *list, const json_t *hosts, const char *authority,
                     const char *repository)
{
    int lengths[CREDENTIALS_MAX];
    size_t first = list->count;
    JSON_OBJECT_FOREACH (key, entry, (json_t *)(uintptr_t)hosts) {
        int length = path_that_fits(key, authority, repository);
        if (length < 0 || list->count == CREDENTIALS_MAX)
            continue;
        struct credentials credentials = credentials_of(entry);
        if (credentials.user == NULL && credentials.identity_token == NULL) {
            /* The entry has no login, only certificates for example. */
            credentials_fini(&credentials);
            continue;
        }
        size_t at = list->count++;
        for (; at > first && lengths[at - 1] < length; at--) {
            list->items[at] = list->items[at - 1];
            lengths[at] = lengths[at - 1];
        }
        list->items[at] = credentials;
        lengths[at] = length;
    }
}
