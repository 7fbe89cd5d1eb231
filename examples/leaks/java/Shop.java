import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** Serves HTTP on port 8080, and leaks the resource that its argument names in each request: heap or thread. With pool, it is healthy. */
public final class Shop {
    private record Receipt(byte[] content) {}

    private static final List<Receipt> RECEIPTS = new ArrayList<>();
    private static int mails = 0;
    private static boolean canStartThreads = true;

    public static void main(String[] arguments) throws IOException {
        Runnable leak = arguments[0].equals("thread") ? Shop::sendMail : () -> RECEIPTS.add(new Receipt(new byte[1024]));
        HttpServer server = HttpServer.create(new InetSocketAddress(8080), 1024);
        boolean hasPool = arguments[0].equals("pool");
        if (hasPool) {
            // The pool grows with each burst, and keeps its idle threads for an hour.
            server.setExecutor(new ThreadPoolExecutor(0, 400, 1, TimeUnit.HOURS, new SynchronousQueue<>()));
        }
        Runnable work = hasPool ? () -> LockSupport.parkNanos(20_000_000) : leak;
        server.createContext("/", exchange -> {
            work.run();
            exchange.sendResponseHeaders(204, -1);
            exchange.close();
        });
        server.start();
    }

    /** Starts a thread that never ends, until the limit of the process is reached. */
    private static void sendMail() {
        try {
            if (canStartThreads) {
                new Thread(null, LockSupport::park, "mailer-" + mails++, 64 * 1024).start();
            }
        } catch (OutOfMemoryError error) {
            canStartThreads = false;
        }
    }
}
