/* Inline CSI volumes. Shoal is itself the driver of source volumes (model/pod/source_volume.h). */
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/pod/source_volume.h"
#include "src/model/encoding/json/json.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/checker.h"
#include "src/model/volumes/source.h"

/* ---- Validation */

/* What a URL refers to. */
enum target {
    TARGET_FILE = 1,
    TARGET_OBJECT = 2,
    TARGET_PREFIX = 4,
    TARGET_REPOSITORY = 8,
    TARGET_ANY = 15,
};

/* Returns 0 for an unknown scheme. */
static enum target target_of(const char *url)
{
    if (string_has_prefix(url, "s3://"))
        return strchr(url + strlen("s3://"), '/') == NULL || url[strlen(url) - 1] == '/'
                   ? TARGET_PREFIX
                   : TARGET_OBJECT;
    if (string_has_prefix(url, "hf://"))
        return TARGET_REPOSITORY;
    return string_has_prefix(url, "https://") || string_has_prefix(url, "http://") ? TARGET_FILE
                                                                                   : 0;
}

static const char *attribute_problem(const char *name, const char *value, enum target target)
{
    static const struct {
        const char *name;
        unsigned int targets;
        const char *otherwise;
    } known[] = {
        {"url", TARGET_ANY, NULL},
        {"version", TARGET_ANY, NULL},
        {"sha256", TARGET_FILE | TARGET_OBJECT, "applies only to a single file"},
        {"include", TARGET_PREFIX | TARGET_REPOSITORY,
         "applies only to hf:// and to an s3:// URL that ends with a slash"},
        {"exclude", TARGET_PREFIX | TARGET_REPOSITORY,
         "applies only to hf:// and to an s3:// URL that ends with a slash"},
        {"endpoint", TARGET_ANY & ~TARGET_FILE, "applies only to s3:// and hf://"},
        {"region", TARGET_OBJECT | TARGET_PREFIX, "applies only to s3://"},
    };
    for (const char *at = value; *at != '\0'; at++)
        if ((unsigned char)*at < ' ')
            return "must not contain control characters";
    if (string_equal(name, "sha256") &&
        (strlen(value) != 64 || strspn(value, "0123456789abcdef") != 64))
        return "must be 64 lowercase hexadecimal digits";
    if (string_equal(name, "endpoint") && target_of(value) != TARGET_FILE)
        return "must start with https:// or http://";
    for (size_t i = 0; i < ARRAY_LENGTH(known); i++)
        if (string_equal(name, known[i].name))
            return (known[i].targets & target) != 0 ? NULL : known[i].otherwise;
    return "is unknown; use url, sha256, include, exclude, endpoint, region or version";
}

/* Returns true for the web page of a repository or of a file in it, whose download would be HTML.
 */
static bool is_hub_page(const char *url)
{
    static const char *const sites[] = {"https://huggingface.co/", "https://www.huggingface.co/",
                                        "https://hf.co/"};
    for (size_t i = 0; i < ARRAY_LENGTH(sites); i++)
        if (string_has_prefix(url, sites[i]))
            return strstr(url, "/resolve/") == NULL && strstr(url, "/raw/") == NULL &&
                   !string_has_prefix(url + strlen(sites[i]), "api/");
    return false;
}

static void check_attributes(struct model_checker *checker, json_t *attributes,
                             const struct model_path *path)
{
    const char *url = field_text(attributes, "url");
    const enum target target = target_of(url);
    if (target == 0) {
        model_check_report(checker, MODEL_PATH_KEY(path, "url"), MODEL_REASON_INVALID,
                           "must start with https://, s3:// or hf://");
        return;
    }
    if (is_hub_page(url))
        model_check_report(checker, MODEL_PATH_KEY(path, "url"), MODEL_REASON_INVALID,
                           "is a web page of the Hugging Face Hub; write hf://OWNER/NAME or "
                           "hf://datasets/OWNER/NAME, and select files with `include`");
    if (string_has_prefix(url, "http://") && json_object_get(attributes, "sha256") == NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "sha256"), MODEL_REASON_REQUIRED,
                           "is required for http://, which anyone on the network can alter");
    JSON_OBJECT_FOREACH (name, value, attributes) {
        const char *problem = attribute_problem(name, json_text(value), target);
        if (problem != NULL)
            model_check_report(checker, MODEL_PATH_KEY(path, name), MODEL_REASON_INVALID, "%s",
                               problem);
    }
}

bool model_csi_is_source(const char *driver)
{
    return string_equal(driver, MODEL_SOURCE_DRIVER);
}

bool model_csi_is_external(const char *driver)
{
    return !model_csi_is_source(driver);
}

/* Unlike the other references in a pod, this one must have a valid name. */
static void check_csi_secret(struct model_checker *checker, const json_t *secret,
                             const struct model_path *path)
{
    if (secret != NULL && json_object_get(secret, "name") == NULL)
        model_check_ratcheted(checker, MODEL_PATH_KEY(path, "name"), MODEL_REASON_REQUIRED,
                              "is required");
    model_check_ratcheted_format(checker, secret, "name", MODEL_FORMAT_SUBDOMAIN, path);
}

void model_check_csi_volume_source(struct model_checker *checker, json_t *object,
                                   const struct model_path *path)
{
    if (model_csi_is_external(field_text(object, "driver"))) {
        check_csi_secret(checker, json_object_get(object, "nodePublishSecretRef"),
                         MODEL_PATH_KEY(path, "nodePublishSecretRef"));
        return;
    }
    if (json_object_get(object, "fsType") != NULL)
        model_check_warn(checker, MODEL_PATH_KEY(path, "fsType"),
                         "ignored: the volume is a directory");
    if (json_is_false(json_object_get(object, "readOnly")))
        model_check_report(checker, MODEL_PATH_KEY(path, "readOnly"), MODEL_REASON_NOT_SUPPORTED,
                           "not supported: a source volume is always read-only");
    else
        check_attributes(checker, json_object_get(object, "volumeAttributes"),
                         MODEL_PATH_KEY(path, "volumeAttributes"));
}

/* ---- Decoding */

void model_decode_csi(struct model_arena *arena, const struct kube_volume *source,
                      struct model_volume *volume)
{
    volume->csi = source->csi;
    volume->read_only = source->csi->read_only;
}

void model_decode_source(struct model_arena *arena, const struct kube_volume *source,
                         struct model_volume *volume)
{
    const char *secret = source->csi->node_publish_secret_ref->name;
    size_t size_bytes = 0;
    model_json_prepare();
    json_auto_t *description = model_json_require(json_object());
    KUBE_FOREACH (attribute, source->csi->volume_attributes)
        json_object_set_new(description, attribute.key, json_string(attribute.value));
    if (secret[0] != '\0')
        json_object_set_new(description, "secret", json_string(secret));
    MEM_AUTO char *text = model_json_dump(description, &size_bytes);
    volume->csi = source->csi;
    volume->source = model_arena_text(arena, text, size_bytes);
    volume->read_only = true;
}

void model_source_name(const char *namespace_name, const uint8_t *namespace_uid,
                       const char *description, char ret_name[static MODEL_SOURCE_NAME_BYTES])
{
    uint8_t digest[crypto_hash_sha256_BYTES];
    char uid[33], hash[MODEL_SOURCE_HASH_CHARS + 1] = "";
    hex_encode(namespace_uid != NULL ? namespace_uid : (const uint8_t[16]){0}, 16, uid);
    if (description != NULL) {
        crypto_hash_sha256(digest, (const uint8_t *)description, strlen(description));
        hex_encode(digest, MODEL_SOURCE_HASH_CHARS / 2, hash);
    }
    snprintf(ret_name, MODEL_SOURCE_NAME_BYTES, "%.*s.%s.%s", MODEL_NAMESPACE_CHARS_MAX,
             namespace_name, uid, hash);
}

void model_source_namespace(const char *name,
                            char ret_namespace[static MODEL_NAMESPACE_CHARS_MAX + 1])
{
    snprintf(ret_namespace, MODEL_NAMESPACE_CHARS_MAX + 1, "%.*s", (int)strcspn(name, "."), name);
}
