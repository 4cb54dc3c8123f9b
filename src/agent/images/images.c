#include "src/agent/images/images.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/blob_proofs.h"
#include "src/agent/images/blob_server.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/images/prefetch_loop.h"
#include "src/agent/images/pulls.h"

void images_init(struct agent *agent)
{
    agent->images = MEM_NEW(struct images);
    agent->images->fetch_pods = json_object();
    agent->images->used_sources = json_object();
}

int images_open_store(struct agent *agent, struct error *error)
{
    char path[4096];
    TEXT_FORMAT(path, "%s/images", agent->options->data_dir);
    if (image_store_open(path, &agent->image_store, error) < 0)
        return -1;
    agent->images->proofs = blob_proofs_new(agent->options->data_dir, agent->image_store);
    return 0;
}

void images_open(struct agent *agent)
{
    pulls_open(agent);
    blobs_open(agent);
    prefetch_open(agent);
    scrub_open(agent);
}

void images_close(struct agent *agent)
{
    scrub_close(agent);
    prefetch_close(agent);
    pulls_close(agent);
    blobs_close(agent);
}

void images_free(struct agent *agent)
{
    scrub_free(agent);
    blob_proofs_free(agent->images->proofs);
    image_store_close(agent->image_store);
    image_strings_fini(&agent->images->gc_names);
    json_decref(agent->images->gc_unclaimed);
    json_decref(agent->images->fetch_pods);
    json_decref(agent->images->used_sources);
    mem_free(agent->images->prefetch);
    mem_free(agent->images);
}
