import java.io.ByteArrayInputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpClient.Version;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** Its arguments are the proxy's origins without and with TLS, and the checksum of `blob`. */
class Client {
  /** One way to reach the proxy, and the version in which it must answer. */
  record Route(String origin, Version asked, Version answered) {}

  public static void main(String[] args) throws Exception {
    for (var route : List.of(
        new Route(args[0], Version.HTTP_1_1, Version.HTTP_1_1),
        // Each request has `Upgrade: h2c`, which the proxy ignores.
        new Route(args[0], Version.HTTP_2, Version.HTTP_1_1),
        new Route(args[1], Version.HTTP_1_1, Version.HTTP_1_1),
        new Route(args[1], Version.HTTP_2, Version.HTTP_2))) {
      check(route, args[2]);
    }
    System.out.println("HTTP/1.1, h2c upgrades and HTTP/2 on Java " + Runtime.version().feature());
  }

  static void check(Route route, String checksum) throws Exception {
    var client = HttpClient.newBuilder().version(route.asked).sslContext(trustingSite()).build();
    var blob = Files.readAllBytes(Path.of("blob"));
    List<BodyPublisher> bodies = List.of(
        BodyPublishers.ofByteArray(blob),
        BodyPublishers.ofInputStream(() -> new ByteArrayInputStream(blob)));
    for (var body : bodies) {
      for (var expects : List.of(false, true)) {
        var upload = request(route, "/checksum").POST(body).expectContinue(expects).build();
        expect(route, client.send(upload, BodyHandlers.ofByteArray()), checksum.getBytes());
      }
    }
    var download = request(route, "/blob").build();
    expect(route, client.send(download, BodyHandlers.ofByteArray()), blob);

    var list = request(route, "/").method("LIST", BodyPublishers.noBody()).build();
    var calls = IntStream.range(0, 50)
        .mapToObj(at -> client.sendAsync(list, BodyHandlers.ofByteArray())).toList();
    for (var call : calls) expect(route, call.join(), "ok".getBytes());
  }

  static HttpRequest.Builder request(Route route, String path) {
    return HttpRequest.newBuilder(URI.create(route.origin + path));
  }

  static void expect(Route route, HttpResponse<byte[]> response, byte[] body) {
    var isRight = response.statusCode() == 200 && response.version() == route.answered;
    if (isRight && Arrays.equals(response.body(), body)) return;
    throw new AssertionError(route + ": " + response + " in " + response.version());
  }

  static SSLContext trustingSite() throws Exception {
    var store = KeyStore.getInstance(KeyStore.getDefaultType());
    store.load(null, null);
    try (var file = Files.newInputStream(Path.of("app.crt"))) {
      var certificate = CertificateFactory.getInstance("X.509").generateCertificate(file);
      store.setCertificateEntry("app", certificate);
    }
    var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(store);
    var context = SSLContext.getInstance("TLS");
    context.init(null, trust.getTrustManagers(), null);
    return context;
  }
}
