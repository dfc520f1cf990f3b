import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.*;
import io.confluent.kafka.schemaregistry.ParsedSchema;
import io.confluent.kafka.schemaregistry.avro.*;
import io.confluent.kafka.schemaregistry.client.*;
import io.confluent.kafka.schemaregistry.client.rest.RestService;
import io.confluent.kafka.schemaregistry.client.rest.entities.*;
import io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;
import io.confluent.kafka.schemaregistry.json.*;
import io.confluent.kafka.schemaregistry.protobuf.*;
import java.time.Duration;
import java.util.*;
import org.apache.avro.generic.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;

/** Confluent's serializers and their client against a registry: --bootstrap HOST:PORT --registry URL. A line for each case. */
public final class Confluent {
    static final String RUN = "j" + System.currentTimeMillis();
    static final String AVRO = "KafkaAvro", PROTOBUF = "protobuf.KafkaProtobuf", JSON = "json.KafkaJsonSchema";
    static String bootstrap, url;
    static int passes, failures;

    interface Case { void run(String topic) throws Exception; }

    interface Call { void run() throws Exception; }

    public static void main(String[] arguments) {
        List<String> given = List.of(arguments);
        bootstrap = given.get(given.indexOf("--bootstrap") + 1);
        url = given.get(given.indexOf("--registry") + 1);
        run("avro", Confluent::avro);
        run("avro-references", Confluent::avroReferences);
        run("protobuf-references", Confluent::protobuf);
        run("json-references", Confluent::json);
        run("guid-in-a-header", Confluent::guid);
        run("context", Confluent::context);
        run("metadata-and-rules", Confluent::metadata);
        run("calls", Confluent::calls);
        run("import", Confluent::imported);
        System.out.println(passes + " passed, " + failures + " failed");
        System.exit(failures == 0 ? 0 : 1);
    }

    static void run(String name, Case body) {
        try {
            body.run(RUN + "-" + name);
            passes++;
            System.out.println("pass\t" + name);
        } catch (Exception | AssertionError error) {
            failures++;
            System.out.println("FAIL\t" + name + "\t" + error);
            error.printStackTrace();
        }
    }

    static void same(Object found, Object wanted) {
        if (!Objects.equals(found, wanted)) throw new AssertionError(found + " instead of " + wanted);
    }

    static void refused(int code, Call call) throws Exception {
        try {
            call.run();
        } catch (RestClientException error) {
            same(error.getErrorCode(), code);
            return;
        }
        throw new AssertionError("not refused with " + code);
    }

    /** One that remembers nothing. */
    static SchemaRegistryClient client() {
        var providers = List.of(new AvroSchemaProvider(), new ProtobufSchemaProvider(), new JsonSchemaProvider());
        return new CachedSchemaRegistryClient(url, 100, new ArrayList<>(providers), Map.of());
    }

    /** Writes a value and reads it back. */
    static Object travel(String topic, String format, Object value, String... settings) throws Exception {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "schema.registry.url", url));
        config.put("key.serializer", "org.apache.kafka.common.serialization.StringSerializer");
        config.put("key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
        config.put("value.serializer", "io.confluent.kafka.serializers." + format + "Serializer");
        config.put("value.deserializer", "io.confluent.kafka.serializers." + format + "Deserializer");
        for (int at = 0; at < settings.length; at += 2) config.put(settings[at], settings[at + 1]);
        try (var producer = new KafkaProducer<String, Object>(config); var consumer = new KafkaConsumer<String, Object>(config)) {
            var written = producer.send(new ProducerRecord<>(topic, value)).get();
            var partition = new TopicPartition(topic, written.partition());
            consumer.assign(List.of(partition));
            consumer.seek(partition, written.offset());
            return consumer.poll(Duration.ofSeconds(60)).iterator().next().value();
        }
    }

    static AvroSchema order(String fields) {
        String text = "{'type':'record','name':'Order','namespace':'shop','fields':[{'name':'id','type':'long'}" + fields + "]}";
        return new AvroSchema(text.replace('\'', '"'));
    }

    static GenericRecord record(ParsedSchema schema) {
        return new GenericRecordBuilder((org.apache.avro.Schema) schema.rawSchema()).set("id", 7L).build();
    }

    static void avro(String topic) throws Exception {
        var first = record(order(""));
        var second = record(order(",{'name':'note','type':['null','string'],'default':null,'doc':'é'}"));
        same(travel(topic, AVRO, first), first);
        same(travel(topic, AVRO, second, "normalize.schemas", "true"), second);
        same(travel(topic, AVRO, first, "auto.register.schemas", "false"), first);
        same(travel(topic, AVRO, second, "auto.register.schemas", "false", "use.latest.version", "true"), second);
        same(client().getAllVersions(topic + "-value"), List.of(1, 2));
    }

    static void avroReferences(String topic) throws Exception {
        var client = client();
        client.register(topic + "-order", order(""));
        var references = List.of(new SchemaReference("shop.Order", topic + "-order", 1));
        String text = "{'type':'record','name':'Parcel','fields':[{'name':'order','type':'shop.Order'}]}".replace('\'', '"');
        var parcel = client.parseSchema("AVRO", text, references).orElseThrow();
        int id = client.register(topic + "-value", parcel);
        var value = new GenericRecordBuilder((org.apache.avro.Schema) parcel.rawSchema()).set("order", record(order(""))).build();
        same(travel(topic, AVRO, value, "auto.register.schemas", "false", "use.latest.version", "true"), value);
        // The serializer spells the reference out, and is told the version that has it.
        same(travel(topic, AVRO, value), value);
        same(client.getAllVersions(topic + "-value"), List.of(1));
        same(new RestService(url).getReferencedBy(topic + "-order", 1), List.of(id));
        refused(42206, () -> client.deleteSubject(topic + "-order"));
    }

    static void protobuf(String topic) throws Exception {
        String file = topic + "/money.proto", money = "syntax = 'proto3'; package shop; message Money { int64 cents = 1; }";
        String text = "syntax = 'proto3'; package shop; import '" + file + "'; import 'google/protobuf/timestamp.proto';"
            + "message First { bool on = 1; } message Order { Money total = 1; google.protobuf.Timestamp at = 2;"
            + "map<string, int32> counts = 3; oneof to { string door = 4; int32 locker = 5; } optional string note = 6; }";
        var schema = new ProtobufSchema(text.replace('\'', '"'), List.of(new SchemaReference(file, file, 1)),
            Map.of(file, money.replace('\'', '"')), null, "shop.Order");
        var builder = DynamicMessage.newBuilder(schema.toDescriptor());
        TextFormat.merge("total { cents: 5 } at { seconds: 9 } counts { key: 'a' value: 1 } locker: 3", builder);
        var value = builder.build();
        for (String registers : List.of("true", "false")) {
            same(((Message) travel(topic, PROTOBUF, value, "auto.register.schemas", registers)).toByteString(), value.toByteString());
        }
        var latest = (Message) travel(topic, PROTOBUF, value, "auto.register.schemas", "false", "use.latest.version", "true");
        same(latest.getDescriptorForType().getFullName(), "shop.Order");
        same(client().getLatestSchemaMetadata(topic + "-value").getReferences(), List.of(new SchemaReference(file, file, 1)));
    }

    static void json(String topic) throws Exception {
        var client = client();
        client.register(topic + "-money", new JsonSchema("{\"type\":\"integer\",\"minimum\":0}"));
        var references = List.of(new SchemaReference("money.json", topic + "-money", 1));
        String text = "{\"type\":\"object\",\"properties\":{\"total\":{\"$ref\":\"money.json\"}}}";
        var schema = (JsonSchema) client.parseSchema("JSON", text, references).orElseThrow();
        var value = new ObjectMapper().readTree("{\"total\":5}");
        for (String registers : List.of("true", "false")) {
            var sent = JsonSchemaUtils.envelope(schema, value);
            same(travel(topic, JSON, sent, "auto.register.schemas", registers, "json.fail.invalid.schema", "true"), Map.of("total", 5));
        }
        same(client.getLatestSchemaMetadata(topic + "-value").getReferences(), references);
    }

    static void guid(String topic) throws Exception {
        var value = record(order(""));
        String inHeader = "io.confluent.kafka.serializers.schema.id.HeaderSchemaIdSerializer";
        same(travel(topic, AVRO, value, "value.schema.id.serializer", inHeader), value);
    }

    static void context(String topic) throws Exception {
        var value = record(order(",{'name':'elsewhere','type':'int','default':1}"));
        same(travel(topic, AVRO, value, "schema.registry.url", url + "/contexts/." + RUN), value);
        same(client().getLatestSchemaMetadata(":." + RUN + ":" + topic + "-value").getId(), 1);
        same(client().getAllContexts().contains("." + RUN), true);
        same(travel(topic, AVRO, value, "auto.register.schemas", "false"), value);
    }

    static void metadata(String topic) throws Exception {
        var metadata = new Metadata(Map.of("**.id", Set.of("KEY", "ID")), Map.of("major", "1", "a", "b"), Set.of("a"));
        var rule = new Rule("check", null, RuleKind.CONDITION, RuleMode.WRITE, "CEL", Set.of("B", "A"), Map.of("x", "y"), "true", null, null, true);
        var schema = order("").copy(metadata, new RuleSet(null, List.of(rule)));
        int id = client().register(topic, schema);
        same(client().getSchemaById(id), schema);
        same(client().getId(topic, schema), id);
        same(client().getLatestWithMetadata(topic, Map.of("major", "1"), false).getId(), id);
        // Their own code takes the guid of what is stored.
        var stored = new RestService(url).getLatestVersion(topic);
        String guid = stored.getGuid();
        stored.setGuid(null);
        same(guid, stored.getGuid());
    }

    static void calls(String subject) throws Exception {
        var client = client();
        var broken = order(",{'name':'needed','type':'int'}");
        int id = client.register(subject, order(""));
        same(client.getVersion(subject, order("")), 1);
        same(client.testCompatibility(subject, broken), false);
        same(client.testCompatibilityVerbose(subject, broken).isEmpty(), false);
        refused(40901, () -> client.register(subject, broken));
        refused(40408, () -> client.getCompatibility(subject));
        same(client.updateCompatibility(subject, "FORWARD"), "FORWARD");
        same(client.getCompatibility(subject), "FORWARD");
        same(client.getCompatibility(null), "BACKWARD");
        client.register(subject, broken);
        same(client.getAllSubjectsById(id).contains(subject), true);
        same(client.getAllVersionsById(id).contains(new SubjectVersion(subject, 1)), true);
        same(List.copyOf(client.getAllSubjectsByPrefix(subject)), List.of(subject));
        same(client.getSchemas(subject, false, true), List.of(broken));
        same(client.setMode("READONLY", subject), "READONLY");
        refused(42205, () -> client.deleteSubject(subject));
        client.deleteMode(subject);
        client.deleteCompatibility(subject);
        same(client.deleteSchemaVersion(subject, "latest"), 2);
        same(client.getAllVersions(subject, true), List.of(1, 2));
        refused(40405, () -> client.deleteSubject(subject, true));
        same(client.deleteSubject(subject), List.of(1));
        same(client.deleteSubject(subject, true), List.of(1, 2));
        refused(40401, () -> client.getAllVersions(subject));
        same(new RestService(url).getClusterId().getScope().containsKey("clusters"), true);
    }

    static void imported(String name) throws Exception {
        String context = ":." + name + ":", subject = context + "orders";
        client().setMode("IMPORT", context);
        same(client().register(subject, order(""), 4, 70), 70);
        client().setMode("READWRITE", context);
        same(client().register(subject, order(",{'name':'more','type':'int','default':1}")), 71);
        same(client().getAllVersions(subject), List.of(4, 5));
        same(client().getSchemaBySubjectAndId(subject, 70), order(""));
    }
}
