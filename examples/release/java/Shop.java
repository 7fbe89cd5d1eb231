import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.Executors;

/** A shop whose image names its release in the variable RELEASE. */
public final class Shop {
    private static final int PRICE_ROUNDS = "slower".equals(System.getenv("RELEASE")) ? 620_000 : 100_000;

    private Shop() {}

    private static int mix(int seed, int rounds) {
        for (int round = 0; round < rounds; round++) {
            seed ^= seed << 13;
            seed ^= seed >>> 17;
            seed ^= seed << 5;
        }
        return seed;
    }

    private static void respond(HttpExchange exchange, String text) throws IOException {
        byte[] body = text.getBytes(StandardCharsets.UTF_8);
        exchange.sendResponseHeaders(200, body.length);
        try (exchange) {
            exchange.getResponseBody().write(body);
        }
    }

    public static void main(String[] arguments) throws IOException {
        System.setProperty("sun.net.httpserver.nodelay", "true");
        HttpServer server = HttpServer.create(new InetSocketAddress(8080), 1024);
        server.createContext("/healthz", exchange -> respond(exchange, "ok\n"));
        server.createContext("/items/", exchange -> {
            int price = mix(exchange.getRequestURI().getPath().length(), PRICE_ROUNDS);
            respond(exchange, mix(price, 300_000) + "\n");
        });
        server.setExecutor(Executors.newFixedThreadPool(4));
        server.start();
    }
}
