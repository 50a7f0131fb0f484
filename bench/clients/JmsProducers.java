import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import javax.jms.Connection;
import javax.jms.Session;
import org.apache.activemq.ActiveMQConnectionFactory;

/** The JMS client of the load `sync-64`. For each number on its input, 64 sessions send 1 KiB one by one for so many milliseconds. It prints their count. */
public class JmsProducers {
    static final int PRODUCERS = 64;
    /** As in the load `sync-64`. */
    static final int CONNECTIONS = 8;
    static volatile long endNanos;

    public static void main(String[] arguments) throws Exception {
        var factory = new ActiveMQConnectionFactory(arguments[0]);
        var connections = new Connection[CONNECTIONS];
        for (int number = 0; number < CONNECTIONS; number++) {
            connections[number] = factory.createConnection();
        }
        List<Callable<Long>> producers = new ArrayList<>();
        for (int number = 0; number < PRODUCERS; number++) {
            var session = connections[number % CONNECTIONS].createSession(false, Session.AUTO_ACKNOWLEDGE);
            var producer = session.createProducer(session.createQueue("bench"));
            var message = session.createBytesMessage();
            message.writeBytes(new byte[1024]);
            producers.add(() -> {
                long sent = 0;
                for (; System.nanoTime() < endNanos; sent++) {
                    producer.send(message);
                }
                return sent;
            });
        }
        var threads = Executors.newFixedThreadPool(PRODUCERS);
        try (var input = new Scanner(System.in)) {
            while (input.hasNextLong()) {
                endNanos = System.nanoTime() + input.nextLong() * 1_000_000;
                long sent = 0;
                for (var result : threads.invokeAll(producers)) {
                    sent += result.get();
                }
                System.out.println(sent);
            }
        } catch (Exception failure) {
            failure.printStackTrace();
        }
        System.exit(0);
    }
}
