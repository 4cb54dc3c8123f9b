#include "src/model/validation/foreign_annotations.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/decode/ingress.h"
#include "model/decode/service.h"

#define KEY_BYTES_MAX 320 /* Fits a qualified name: a 253-byte prefix, "/" and a 63-byte name. */

/* Annotation domains of other controllers. A domain also matches its subdomains; the first match
 * wins. */
static const struct {
    const char *domain, *product;
} controllers[] = {
    {"traefik.ingress.kubernetes.io", "Traefik"},
    {"traefik.io", "Traefik"},
    {"traefik.containo.us", "Traefik"},
    {"alb.ingress.kubernetes.io", "the AWS load balancer controller"},
    {"appgw.ingress.kubernetes.io", "Azure Application Gateway"},
    {"caddy.ingress.kubernetes.io", "Caddy"},
    {"ingress.kubernetes.io", "another ingress controller"},
    {"haproxy.org", "HAProxy"},
    {"haproxy.com", "HAProxy"},
    {"haproxy-ingress.github.io", "HAProxy Ingress"},
    {"haproxy.router.openshift.io", "the OpenShift router"},
    {"ingress.appscode.com", "Voyager"},
    {"konghq.com", "Kong"},
    {"projectcontour.io", "Contour"},
    {"contour.heptio.com", "Contour"},
    {"nginx.org", "the F5 NGINX controller"},
    {"nginx.com", "the F5 NGINX controller"},
    {"f5.com", "F5"},
    {"apisix.apache.org", "APISIX"},
    {"getambassador.io", "Emissary"},
    {"ingress.pomerium.io", "Pomerium"},
    {"ingress.cilium.io", "Cilium"},
    {"ingress.citrix.com", "NetScaler"},
    {"ingress.bluemix.net", "IBM Cloud"},
    {"higress.io", "Higress"},
    {"ngrok.com", "ngrok"},
    {"tailscale.com", "Tailscale"},
    {"zalando.org", "Skipper"},
    {"cloud.google.com", "Google Cloud"},
    {"networking.gke.io", "Google Cloud"},
};

/* An annotation may restrict access if its key, with punctuation removed, contains one of these
 * words. */
static const char *const protective_words[] = {
    "auth",
    "jwt",
    "oidc",
    "saml",
    "ldap",
    "htpasswd",
    "apikey",
    "whitelist",
    "allowlist",
    "blacklist",
    "denylist",
    "blocklist",
    "allowed",
    "sourcerange",
    "cidr",
    "securitygroup",
    "accesscontrol",
    "restrict",
    "clientcert",
    "clientca",
    "mtls",
    "waf",
    "modsecurity",
    "appprotect",
    "middleware",
    "plugin",
    "snippet",
    "filter",
    "predicate",
    "policies",
    "ingresspomeriumiopolicy",
    "tlsoptions",
    "backendconfig",
    "configbackend",
    "configfrontend",
    "internal",
    "private",
    "trafficpolicy",
};

/* A key with one of these words probably belongs to a controller that `controllers` does not
 * list. */
static const char *const controller_words[] = {"ingress", "gateway", "proxy", "router"};

static const char *product_of(const char *key)
{
    size_t key_bytes = strcspn(key, "/");
    for (size_t i = 0; i < ARRAY_LENGTH(controllers) && key[key_bytes] == '/'; i++) {
        size_t bytes = strlen(controllers[i].domain);
        if (bytes <= key_bytes &&
            memcmp(key + key_bytes - bytes, controllers[i].domain, bytes) == 0 &&
            (bytes == key_bytes || key[key_bytes - bytes - 1] == '.'))
            return controllers[i].product;
    }
    return NULL;
}

/* Returns true if `text` contains one of `words`, ignoring case and punctuation ("Allow-List"). */
static bool has_word(const char *text, const char *const *words, size_t count)
{
    char plain[KEY_BYTES_MAX];
    size_t used = 0;
    for (; *text != '\0' && used < sizeof(plain) - 1; text++)
        if ((*text | 0x20) >= 'a' && (*text | 0x20) <= 'z')
            plain[used++] = (char)(*text | 0x20);
    plain[used] = '\0';
    char *author = strstr(plain, "author");
    /* Keep "author" from matching "auth", but let "authorization" match. */
    if (author != NULL && author[6] != 'i')
        author[0] = '-';
    for (size_t i = 0; i < count; i++)
        if (strstr(plain, words[i]) != NULL)
            return true;
    return false;
}

static bool is_word(const char *value, const char *lowercase)
{
    for (; *lowercase != '\0'; value++, lowercase++)
        if ((*value | 0x20) != *lowercase)
            return false;
    return *value == '\0';
}

static bool may_protect(const char *key, const char *value)
{
    if (value[0] == '\0' || is_word(value, "false") || is_word(value, "none"))
        return false;
    return has_word(key, protective_words, ARRAY_LENGTH(protective_words)) ||
           is_word(value, "internal");
}

/* Returns true for annotations that Shoal implements or validates elsewhere. */
static bool is_own(const char *key)
{
    static const char *const prefixes[] = {MODEL_INGRESS_ANNOTATION,      "shoal.dev/",
                                           "kubernetes.io/ingress.class", "cert-manager.io/",
                                           "acme.cert-manager.io/",       "external-dns."};
    for (size_t i = 0; i < ARRAY_LENGTH(prefixes); i++)
        if (string_has_prefix(key, prefixes[i]))
            return true;
    return false;
}

bool model_foreign_annotation_protects(const char *key, const char *value)
{
    return !is_own(key) && product_of(key) != NULL && may_protect(key, value);
}

void model_check_foreign_annotations(struct model_checker *checker, const json_t *object, bool all,
                                     const struct model_path *path)
{
    json_t *pairs = json_object_get(json_object_get(object, "metadata"), "annotations");
    const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "annotations");
    JSON_OBJECT_FOREACH (key, value, pairs) {
        const char *product = product_of(key);
        const char *text = json_string_value(value);
        if (is_own(key) || text == NULL ||
            (!all && string_equal(key, MODEL_ANNOTATION_SOURCE_RANGES)))
            continue;
        if (may_protect(key, text))
            model_check_warn(checker, MODEL_PATH_MAP_KEY(at, key),
                             "is not enforced by Shoal: clients that it would block are allowed");
        else if (all && (product != NULL ||
                         has_word(key, controller_words, ARRAY_LENGTH(controller_words))))
            model_check_warn(checker, MODEL_PATH_MAP_KEY(at, key), "is for %s; Shoal ignores it",
                             product != NULL ? product : "another controller");
    }
}
