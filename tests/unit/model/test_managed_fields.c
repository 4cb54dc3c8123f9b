/* Tests managed fields. Each case is a series of writes by several managers, and the resulting
 * object. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/patch/managed_fields.h"
#include "model/patch/patch.h"

#define POD "'spec':{'containers':["
#define END "]}"
/* A creator that earlier releases did not record. */
#define UNTRACKED "create"

enum how {
    APPLY,
    FORCE,
    UPDATE, /* A merge patch. */
};

struct step {
    enum how how;
    const char *manager;
    const char *body;      /* JSON with single quotes, without kind and name. */
    const char *conflicts; /* "manager:path ...", or NULL for none. */
};

struct run {
    const struct model_kind_info *kind;
    const char *api_version; /* NULL for the current one. */
    json_t *live;
    struct buf conflicts;
};

static json_t *parse(const char *text)
{
    char quoted[2048];
    size_t length = strlen(text);
    json_error_t problem;
    ck_assert_uint_lt(length, sizeof(quoted));
    for (size_t i = 0; i <= length; i++)
        quoted[i] = text[i] == '\'' ? '"' : text[i];
    json_t *json = json_loads(quoted, 0, &problem);
    ck_assert_msg(json != NULL, "%s: %s", quoted, problem.text);
    return json;
}

static void note(void *context, const json_t *entry, const char *path)
{
    struct run *run = context;
    const char *manager = field_text(entry, "manager");
    buf_printf(&run->conflicts, "%s%s:%s", run->conflicts.size_bytes > 0 ? " " : "", manager, path);
}

/* Applies a write as the API would. */
static void write(struct run *run, const struct step *step)
{
    const struct model_writer writer = {
        .manager = step->manager,
        .api_version = run->api_version != NULL ? run->api_version : run->kind->api_version,
        .subresource = "",
        .time = "T"};
    struct model_issues issues;
    struct model_object object;
    struct error error;
    json_t *config = parse(step->body), *wanted = NULL, *managed = NULL;
    json_t *metadata = json_object_get(config, "metadata");
    if (metadata == NULL)
        json_object_set_new(config, "metadata", metadata = json_object());
    json_object_set_new(metadata, "name", json_string("x"));
    json_object_set_new(config, "kind", json_string(run->kind->name));
    json_object_set_new(config, "apiVersion", json_string(writer.api_version));
    if (step->how == UPDATE) {
        wanted = run->live != NULL ? json_deep_copy(run->live) : json_object();
        ck_assert_int_eq(model_patch_merge(wanted, config, &error), 0);
    } else {
        wanted = model_apply_merge(run->live, config, run->kind, &writer);
    }
    ck_assert_msg(model_load_json(wanted, NULL, &object, &issues) == 0, "%s: %s", step->body,
                  issues.count > 0 ? issues.items[0].message : "");
    json_t *after = json_loads(object.canonical, 0, NULL);
    buf_clear(&run->conflicts);
    struct model_managed_write change = {.kind = run->kind, .live = run->live, .after = after};
    if (step->how != UPDATE) {
        change.config = config;
        managed = model_apply_managed(&change, &writer, step->how == FORCE ? NULL : note, run);
    } else if (!string_equal(step->manager, UNTRACKED)) {
        change.request = wanted;
        managed = model_update_managed(&change, &writer);
    }
    ck_assert_msg(string_equal(buf_text(&run->conflicts), step->conflicts ? step->conflicts : ""),
                  "%s by %s: conflicts %s", step->body, step->manager, buf_text(&run->conflicts));
    if (run->conflicts.size_bytes == 0) {
        model_object_set_managed(&object, managed);
        json_decref(run->live);
        run->live = json_loads(object.canonical, 0, NULL);
    }
    json_decref(managed);
    json_decref(after);
    json_decref(wanted);
    json_decref(config);
    model_object_fini(&object);
    model_issues_fini(&issues);
}

#define STEPS_MAX 6
static const struct {
    const char *name;
    bool pod;
    struct step steps[STEPS_MAX];
    const char *path, *result; /* `result` is the value at `path`, or "" if there is none. */
} cases[] = {
    {"each manager keeps its fields",
     false,
     {{APPLY, "a", "{'data':{'x':'1'}}", NULL}, {APPLY, "b", "{'data':{'y':'2'}}", NULL}},
     "data",
     "{'x':'1','y':'2'}"},
    {"what is not applied any more goes, and only that",
     false,
     {{APPLY, "a", "{'data':{'x':'1','z':'3'}}", NULL},
      {APPLY, "b", "{'data':{'y':'2','z':'3'}}", NULL},
      {APPLY, "a", "{}", NULL}},
     "data",
     "{'y':'2','z':'3'}"},
    {"another's value is a conflict",
     false,
     {{APPLY, "a", "{'data':{'x':'1'}}", NULL},
      {APPLY, "b", "{'data':{'x':'2','y':'2'}}", "a:.data.x"}},
     "data",
     "{'x':'1'}"},
    {"force takes it over",
     false,
     {{APPLY, "a", "{'data':{'x':'1'}}", NULL},
      {FORCE, "b", "{'data':{'x':'2'}}", NULL},
      {APPLY, "a", "{'data':{'x':'1'}}", "b:.data.x"},
      {APPLY, "a", "{}", NULL}},
     "data",
     "{'x':'2'}"},
    {"an update takes over without a word, and is told of later",
     false,
     {{APPLY, "a", "{'data':{'x':'1'}}", NULL},
      {UPDATE, "edit", "{'data':{'x':'2'}}", NULL},
      {APPLY, "a", "{'data':{'x':'1'}}", "edit:.data.x"}},
     "data",
     "{'x':'2'}"},
    {"what nobody applied belongs to whoever made it",
     false,
     {{UPDATE, "create", "{'data':{'x':'1'}}", NULL},
      {APPLY, "a", "{'data':{'x':'2'}}", "before-first-apply:.data.x"},
      {APPLY, "a", "{'data':{'x':'1','y':'2'}}", NULL},
      {APPLY, "a", "{}", NULL}},
     "data",
     "{'x':'1'}"},
    {"shoal makes it what the file says, and keeps others' labels",
     false,
     {{FORCE, "shoal", "{'data':{'x':'1','y':'2'}}", NULL},
      {UPDATE, "kubectl-label", "{'metadata':{'labels':{'team':'shop'}}}", NULL},
      {FORCE, "shoal", "{'data':{'x':'3'}}", NULL}},
     "",
     "{'apiVersion':'v1','kind':'ConfigMap','data':{'x':'3'},'metadata':{'name':'x','namespace':"
     "'default','labels':{'team':'shop'},'managedFields':[{'apiVersion':'v1','fieldsType':"
     "'FieldsV1','fieldsV1':{'f:metadata':{'f:labels':{'.':{},'f:team':{}}}},'manager':'kubectl-"
     "label',"
     "'operation':'Update','time':'T'}]}}"},
    {"shoal alone leaves no traces",
     false,
     {{FORCE, "shoal", "{'data':{'x':'1'}}", NULL}, {FORCE, "shoal", "{'data':{'y':'2'}}", NULL}},
     "",
     "{'apiVersion':'v1','kind':'ConfigMap','data':{'y':'2'},'metadata':{'name':'x','namespace':"
     "'default'}}"},
    {"shoal coexists with other managers that apply",
     false,
     {{FORCE, "shoal", "{'data':{'x':'1','y':'2'}}", NULL},
      {APPLY, "helm", "{'data':{'h':'1'}}", NULL},
      {FORCE, "shoal", "{'data':{'x':'3'}}", NULL},
      {FORCE, "shoal", "{'data':{'y':'4'}}", NULL}},
     "data",
     "{'h':'1','y':'4'}"},
    {"kubectl may change what its annotation says",
     false,
     {{UPDATE, "kubectl-client-side-apply",
       "{'metadata':{'annotations':{'kubectl.kubernetes.io/last-applied-configuration':"
       "'{\\'apiVersion\\':\\'v1\\',\\'kind\\':\\'ConfigMap\\',\\'metadata\\':{\\'name\\':\\'x\\'},"
       "\\'data\\':{\\'x\\':\\'1\\'}}'}},'data':{'x':'1','y':'1'}}",
       NULL},
      {APPLY, "kubectl", "{'data':{'x':'2','y':'2'}}", "kubectl-client-side-apply:.data.y"},
      {APPLY, "kubectl", "{'data':{'x':'2'}}", NULL}},
     "data",
     "{'x':'2','y':'1'}"},
    {"items of lists are told apart by all their keys",
     true,
     {{APPLY, "a", "{" POD "{'name':'m','image':'i:1','ports':[{'containerPort':53}]}" END "}",
       NULL},
      {APPLY, "b",
       "{" POD "{'name':'m','ports':[{'containerPort':53,'protocol':'UDP','name':'u'}]}" END "}",
       NULL},
      {APPLY, "b", "{" POD "{'name':'m','image':'i:2'}" END "}",
       "a:.spec.containers[name=\"m\"].image"}},
     "spec.containers",
     "[{'name':'m','image':'i:1','imagePullPolicy':'IfNotPresent','ports':[{'containerPort':53,"
     "'protocol':'TCP'},{'containerPort':53,'protocol':'UDP','name':'u'}]}]"},
    {"an item of which another has a part stays",
     true,
     {{APPLY, "a", "{" POD "{'name':'m','image':'i:1'},{'name':'n','image':'i:1'}" END "}", NULL},
      {UPDATE, "set-image", "{'metadata':{'labels':{'l':'1'}}}", NULL},
      {APPLY, "b", "{" POD "{'name':'n','image':'i:1','workingDir':'/w'}" END "}", NULL},
      {APPLY, "a", "{" POD "{'name':'m','image':'i:1'}" END "}", NULL}},
     "spec.containers",
     "[{'name':'m','image':'i:1','imagePullPolicy':'IfNotPresent'},{'name':'n','image':'i:1',"
     "'imagePullPolicy':'IfNotPresent','workingDir':'/w'}]"},
    {"items come in the order of the last who applied them",
     true,
     {{APPLY, "a", "{" POD "{'name':'m','image':'i:1'},{'name':'n','image':'i:1'}" END "}", NULL},
      {APPLY, "b", "{" POD "{'name':'s','image':'i:1'}" END "}", NULL},
      {APPLY, "a",
       "{" POD
       "{'name':'l','image':'i:1'},{'name':'n','image':'i:1'},{'name':'m','image':'i:1'}" END "}",
       NULL}},
     "spec.containers",
     "[{'name':'l','image':'i:1','imagePullPolicy':'IfNotPresent'},{'name':'n','image':'i:1',"
     "'imagePullPolicy':'IfNotPresent'},{'name':'s','image':'i:1','imagePullPolicy':'IfNotPresent'}"
     ",{'name':'m','image':'i:1','imagePullPolicy':'IfNotPresent'}]"},
    {"an object goes with its defaults",
     true,
     {{APPLY, "a",
       "{" POD "{'name':'m','image':'i:1','livenessProbe':{'tcpSocket':{'port':1}}}" END "}", NULL},
      {APPLY, "a", "{" POD "{'name':'m','image':'i:1'}" END "}", NULL}},
     "spec.containers",
     "[{'name':'m','image':'i:1','imagePullPolicy':'IfNotPresent'}]"},
    {"a zero value conflicts, although it is not stored",
     true,
     {{APPLY, "a", "{" POD "{'name':'m','image':'i:1','tty':true}" END "}", NULL},
      {APPLY, "b", "{" POD "{'name':'m','tty':false}" END "}",
       "a:.spec.containers[name=\"m\"].tty"},
      {FORCE, "b", "{" POD "{'name':'m','tty':null,'env':[]}" END "}", NULL}},
     "spec.containers",
     "[{'name':'m','image':'i:1','imagePullPolicy':'IfNotPresent'}]"},
    {"a client can clear the managers",
     false,
     {{APPLY, "a", "{'data':{'x':'1'}}", NULL},
      {UPDATE, "b", "{'metadata':{'managedFields':[{}]},'data':{'y':'1'}}", NULL}},
     "metadata",
     "{'name':'x','namespace':'default'}"},
};

START_TEST(managers_share_an_object)
{
    struct run run = {.kind =
                          model_kind_info(cases[_i].pod ? MODEL_KIND_POD : MODEL_KIND_CONFIGMAP)};
    for (size_t i = 0; i < STEPS_MAX && cases[_i].steps[i].manager != NULL; i++)
        write(&run, &cases[_i].steps[i]);
    json_t *value = cases[_i].path[0] != '\0' ? field_at(run.live, cases[_i].path) : run.live;
    char *text = json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS);
    struct buf right = BUF_INIT;
    buf_printf(&right, "{'v':%s}", cases[_i].result);
    json_t *wanted = parse(buf_text(&right));
    ck_assert_msg(json_equal(value, json_object_get(wanted, "v")), "%s: %s", cases[_i].name, text);
    free(text);
    json_decref(wanted);
    json_decref(run.live);
    buf_fini(&right);
    buf_fini(&run.conflicts);
}
END_TEST

/* Applying the same manifest again changes nothing, not even a timestamp. */
START_TEST(an_unchanged_apply_changes_nothing)
{
    static const char body[] = "{" POD "{'name':'m','image':'i:1'}" END "}";
    struct run run = {.kind = model_kind_info(MODEL_KIND_POD)};
    write(&run, &(struct step){APPLY, "a", body, NULL});
    json_t *first = json_incref(run.live);
    json_t *entry = json_array_get(field_at(first, "metadata.managedFields"), 0);
    json_object_set_new(entry, "time", json_string("earlier"));
    write(&run, &(struct step){APPLY, "a", body, NULL});
    ck_assert(json_equal(first, run.live));
    json_decref(first);
    json_decref(run.live);
    buf_fini(&run.conflicts);
}
END_TEST

START_TEST(many_updaters_become_one_entry)
{
    struct run run = {.kind = model_kind_info(MODEL_KIND_CONFIGMAP)};
    for (int i = 0; i < 30; i++) {
        char manager[16], body[64];
        TEXT_FORMAT(manager, "m%d", i);
        TEXT_FORMAT(body, "{'data':{'k%d':'v'}}", i);
        write(&run, &(struct step){UPDATE, manager, body, NULL});
    }
    const json_t *entries = field_at(run.live, "metadata.managedFields");
    ck_assert_uint_eq(json_array_size(entries), 10);
    ck_assert_uint_eq(json_object_size(field_at(run.live, "data")), 30);
    json_decref(run.live);
    buf_fini(&run.conflicts);
}
END_TEST

static void assert_json(const json_t *value, const char *expected)
{
    json_t *wanted = parse(expected);
    ck_assert_msg(json_equal(value, wanted), "%s", json_dumps(value, JSON_SORT_KEYS));
    json_decref(wanted);
}

static json_t *first_entry(const struct run *run)
{
    return json_array_get(field_at(run->live, "metadata.managedFields"), 0);
}

#define TEMPLATE                                                                                   \
    "'template':{'metadata':{'labels':{'a':'b'}}," POD "{'name':'m','image':'i:1'}" END "}"

/* The sets are those that kube-apiserver 1.34 records. */
static const struct {
    enum model_kind kind;
    const char *api_version, *body, *set;
} creations[] = {
    {MODEL_KIND_REPLICASET, "apps/v1",
     "{'spec':{'selector':{'matchLabels':{'a':'b'}}," TEMPLATE "}}",
     "{'f:spec':{'f:replicas':{},'f:selector':{},'f:template':{'f:metadata':{'f:labels':{'.':{},"
     "'f:a':{}}},'f:spec':{'f:containers':{'k:{\\'name\\':\\'m\\'}':{'.':{},'f:image':{},"
     "'f:imagePullPolicy':{},'f:name':{},'f:resources':{},'f:terminationMessagePath':{},"
     "'f:terminationMessagePolicy':{}}},'f:dnsPolicy':{},'f:restartPolicy':{},'f:schedulerName':{},"
     "'f:securityContext':{},'f:terminationGracePeriodSeconds':{}}}}}"},
    {MODEL_KIND_SERVICE, "v1", "{'spec':{'clusterIP':'None','selector':{'a':'b'}}}",
     "{'f:spec':{'f:clusterIP':{},'f:internalTrafficPolicy':{},'f:selector':{},"
     "'f:sessionAffinity':{},'f:type':{}}}"},
    {MODEL_KIND_HORIZONTALPODAUTOSCALER, "autoscaling/v1",
     "{'metadata':{'generateName':'x'},'spec':{'maxReplicas':2,'targetCPUUtilizationPercentage':50,"
     "'scaleTargetRef':{'apiVersion':'apps/v1','kind':'Deployment','name':'d'}}}",
     "{'f:metadata':{'f:generateName':{}},'f:spec':{'f:maxReplicas':{},'f:minReplicas':{},"
     "'f:scaleTargetRef':{},'f:targetCPUUtilizationPercentage':{}}}"},
};

START_TEST(a_creator_owns_what_it_does_in_kubernetes)
{
    struct run run = {.kind = model_kind_info(creations[_i].kind),
                      .api_version = creations[_i].api_version};
    write(&run, &(struct step){UPDATE, "a", creations[_i].body, NULL});
    ck_assert_str_eq(field_text(first_entry(&run), "apiVersion"), run.api_version);
    assert_json(json_object_get(first_entry(&run), "fieldsV1"), creations[_i].set);
    json_decref(run.live);
    buf_fini(&run.conflicts);
}
END_TEST

START_TEST(managers_conflict_across_api_versions)
{
    struct run run = {.kind = model_kind_info(MODEL_KIND_HORIZONTALPODAUTOSCALER),
                      .api_version = "autoscaling/v1"};
    write(&run, &(struct step){APPLY, "a", creations[2].body, NULL});
    write(&run, &(struct step){APPLY, "a", creations[2].body, NULL});
    ck_assert_uint_eq(json_array_size(field_at(run.live, "spec.metrics")), 1);
    run.api_version = NULL;
    write(&run, &(struct step){APPLY, "b",
                               "{'spec':{'metrics':[{'type':'Resource','resource':{'name':'cpu',"
                               "'target':{'type':'Utilization','averageUtilization':60}}}]}}",
                               "a:.spec.targetCPUUtilizationPercentage"});
    json_decref(run.live);
    buf_fini(&run.conflicts);
}
END_TEST

START_TEST(parts_of_an_atomic_value_stand_for_the_value)
{
    struct run run = {.kind = model_kind_info(MODEL_KIND_SERVICE)};
    write(&run, &(struct step){APPLY, "a", creations[1].body, NULL});
    json_object_set_new(first_entry(&run), "fieldsV1",
                        parse("{'f:spec':{'f:clusterIP':{},'f:selector':{'f:a':{}}}}"));
    write(&run, &(struct step){APPLY, "b", "{'spec':{'selector':{'a':'c'}}}", "a:.spec.selector"});
    write(&run, &(struct step){APPLY, "a", "{'spec':{'clusterIP':'None'}}", NULL});
    ck_assert_ptr_null(field_at(run.live, "spec.selector"));
    json_decref(run.live);
    buf_fini(&run.conflicts);
}
END_TEST

START_TEST(client_field_sets_are_validated)
{
    static const char *const bad[] = {
        "{'':{}}",   "{'x':{}}",     "{'f:spec':1}", "{'f:containers':{'x':{}}}",
        "{'k:':{}}", "{'k:[1]':{}}", "{'v:{':{}}",   "[]",
    };
    const struct model_writer writer = {"b", "v1", "", "T", NULL};
    struct run run = {.kind = model_kind_info(MODEL_KIND_POD)};
    write(&run, &(struct step){APPLY, "a", "{" POD "{'name':'m','image':'i:1'}" END "}", NULL});
    for (size_t i = 0; i < ARRAY_LENGTH(bad); i++) {
        json_t *request = json_deep_copy(run.live);
        json_object_set_new(json_array_get(field_at(request, "metadata.managedFields"), 0),
                            "fieldsV1", parse(bad[i]));
        const struct model_managed_write change = {
            .kind = run.kind, .live = run.live, .after = run.live, .request = request};
        json_t *managed = model_update_managed(&change, &writer);
        ck_assert_msg(json_equal(managed, field_at(run.live, "metadata.managedFields")), "%s",
                      bad[i]);
        json_decref(managed);
        json_decref(request);
    }
    json_decref(run.live);
    buf_fini(&run.conflicts);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/managed_fields");
    TCase *test = tcase_create("managed_fields");
    tcase_add_loop_test(test, managers_share_an_object, 0, ARRAY_LENGTH(cases));
    tcase_add_test(test, an_unchanged_apply_changes_nothing);
    tcase_add_test(test, many_updaters_become_one_entry);
    tcase_add_loop_test(test, a_creator_owns_what_it_does_in_kubernetes, 0,
                        ARRAY_LENGTH(creations));
    tcase_add_test(test, managers_conflict_across_api_versions);
    tcase_add_test(test, parts_of_an_atomic_value_stand_for_the_value);
    tcase_add_test(test, client_field_sets_are_validated);
    suite_add_tcase(suite, test);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
