import io.fabric8.kubernetes.api.model.ConfigMap;
import io.fabric8.kubernetes.api.model.ConfigMapBuilder;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.Watcher;
import io.fabric8.kubernetes.client.WatcherException;
import io.fabric8.kubernetes.client.dsl.base.PatchContext;
import io.fabric8.kubernetes.client.dsl.base.PatchType;
import java.io.ByteArrayOutputStream;
import java.net.Socket;
import java.util.TreeMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Collectors;

/** The steps of expected.txt with fabric8. */
public class UseFabric8 {
    static final String NAME = "fabric8";

    static void watchAndPatch(KubernetesClient client) throws Exception {
        var events = new LinkedBlockingQueue<String>();
        var thing = client.configMaps().withName(NAME);
        var watch = thing.watch(new Watcher<ConfigMap>() {
            public void eventReceived(Action action, ConfigMap object) { events.add(action.name()); }
            public void onClose(WatcherException error) { events.add(error.toString()); }
        });
        client.resource(new ConfigMapBuilder().withNewMetadata().withName(NAME).endMetadata().addToData("a", "1").build()).create();
        thing.edit(object -> new ConfigMapBuilder(object).addToData("b", "2").build());
        var data = thing.patch(PatchContext.of(PatchType.JSON), "[{\"op\":\"replace\",\"path\":\"/data/c\",\"value\":\"3\"}]").getData();
        System.out.println("patch: " + new TreeMap<>(data).entrySet().stream().map(Object::toString).collect(Collectors.joining(" ")));
        thing.delete();
        var types = "";
        while (!types.endsWith("DELETED"))
            types += " " + events.take();
        System.out.println("watch:" + types);
        watch.close();
    }

    static void useStreams(KubernetesClient client) throws Exception {
        var pod = client.pods().withName("web");
        var output = new ByteArrayOutputStream();
        var errors = new ByteArrayOutputStream();
        try (var process = pod.redirectingInput().writingOutput(output).writingError(errors)
                 .exec("sh", "-c", "read word; echo $word; echo err >&2; exit 3")) {
            process.getInput().write("out\n".getBytes());
            process.getInput().flush();
            int code = process.exitCode().get();
            System.out.println("exec: " + output.toString().trim() + " " + errors.toString().trim() + " " + code);
        }
        try (var forward = pod.portForward(8080); var socket = new Socket("127.0.0.1", forward.getLocalPort())) {
            socket.getOutputStream().write("GET / HTTP/1.0\r\n\r\n".getBytes());
            System.out.println("forward: " + new String(socket.getInputStream().readAllBytes()).split("\r\n\r\n")[1].trim());
        }
        System.out.println("log: " + pod.getLog().trim().replace('\n', ' '));
    }

    public static void main(String[] arguments) throws Exception {
        try (var client = new KubernetesClientBuilder().editOrNewConfig().withNamespace("default").endConfig().build()) {
            for (var pod : client.pods().withLabel("app", "web").list().getItems())
                System.out.println("list: " + pod.getMetadata().getName());
            watchAndPatch(client);
            useStreams(client);
        }
        System.exit(0);
    }
}
