import java.io.*;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;

/**
 * Apache Kafka's tools, one after the other in one virtual machine, whose start costs more than most of them: Tools FILE.
 * A line of the input is a class and its arguments, between tabs. All that it prints lands in FILE; the answer is its exit code.
 */
public final class Tools {
    static final long PATIENCE_MS = 300_000;
    static volatile Integer code;

    static final class Ended extends Error { }

    static void run(String[] words) {
        try {
            Class<?> tool;
            try {
                tool = Class.forName(words[0]);
            } catch (ClassNotFoundException moved) {
                tool = Class.forName(words[0].replace("org.apache.", ""));
            }
            tool.getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            if (code == null) code = 0;
        } catch (ReflectiveOperationException error) {
            if (code != null) return;
            (error instanceof InvocationTargetException ? error.getCause() : error).printStackTrace();
            code = 1;
        }
    }

    public static void main(String[] arguments) throws Exception {
        PrintStream answers = System.out;
        var printed = new ByteArrayOutputStream();
        System.setOut(new PrintStream(printed, true));
        System.setErr(System.out);
        Class<?> exit;
        try {
            exit = Class.forName("org.apache.kafka.common.utils.internals.Exit");
        } catch (ClassNotFoundException older) {
            exit = Class.forName("org.apache.kafka.common.utils.Exit");
        }
        Class<?> procedure = Class.forName(exit.getName() + "$Procedure");
        exit.getMethod("setExitProcedure", procedure).invoke(null, java.lang.reflect.Proxy.newProxyInstance(
            exit.getClassLoader(), new Class<?>[] {procedure}, (proxy, method, given) -> {
                if (code == null) code = (Integer) given[0];
                throw new Ended();
            }));
        answers.println("started");
        var orders = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = orders.readLine()) != null; ) {
            String[] words = line.split("\t");
            code = null;
            printed.reset();
            Thread tool = new Thread(() -> run(words));
            tool.start();
            tool.join(PATIENCE_MS);
            try (var file = new FileOutputStream(arguments[0])) {
                printed.writeTo(file);
            }
            answers.println(code == null ? "no end" : code);
        }
        Runtime.getRuntime().halt(0);
    }
}
