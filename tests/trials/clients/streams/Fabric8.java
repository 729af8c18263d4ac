import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;

/** One operation of trials.py with fabric8: upload|download FROM TO, or forward FROM TO PORT. */
public class Fabric8 {
    public static void main(String[] args) throws Exception {
        try (var client = new KubernetesClientBuilder().build()) {
            var pod = client.pods().inNamespace("default").withName("box");
            boolean done = switch (args[0]) {
                case "upload" -> pod.file(args[2]).upload(Path.of(args[1]));
                case "download" -> pod.file(args[1]).copy(Path.of(args[2]));
                default -> {
                    try (var forward = pod.portForward(Integer.parseInt(args[3]), InetAddress.getLoopbackAddress(), 0)) {
                        var url = URI.create("http://127.0.0.1:" + forward.getLocalPort()).toURL();
                        var http = (HttpURLConnection) url.openConnection();
                        http.setDoOutput(true);
                        Files.copy(Path.of(args[1]), http.getOutputStream());
                        yield Files.copy(http.getInputStream(), Path.of(args[2])) > 0;
                    }
                }
            };
            if (!done) {
                throw new IllegalStateException("fabric8 reports a failure");
            }
        }
    }
}
