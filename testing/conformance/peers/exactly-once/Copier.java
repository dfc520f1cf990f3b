import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.tools.TransactionalMessageCopier;

/**
 * `Copier ARGS..`: Apache Kafka's TransactionalMessageCopier, again and again. It ends where its input ended when it began,
 * and a new virtual machine each time would take all the processor. A run that fails ends the process, as it does alone.
 */
public final class Copier {
    public static void main(String[] arguments) throws Exception {
        Exit.setExitProcedure((status, message) -> {
            if (status != 0) Runtime.getRuntime().halt(status);
        });
        // Each hook would keep the clients of its run.
        Exit.setShutdownHookAdder((name, hook) -> {});
        while (true) {
            TransactionalMessageCopier.main(arguments);
            Thread.sleep(1500);
        }
    }
}
