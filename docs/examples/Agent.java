// Encrypts a text with the key `notes` and decrypts it, without a library: java Agent.java
// The agent's address is in VAULT_ADDR, and the name of its token file in VAULT_TOKEN_FILE.

import java.net.URI;
import java.net.http.*;
import java.nio.file.*;
import java.util.Base64;
import java.util.regex.Pattern;

public class Agent {
    static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    // Sends one field, and returns one of the answer. Neither value has a character that JSON escapes.
    static String transit(String verb, String field, String value, String result) throws Exception {
        var request = HttpRequest.newBuilder(URI.create(System.getenv("VAULT_ADDR") + "/v1/transit/" + verb + "/notes"))
            .header("X-Vault-Token", Files.readString(Path.of(System.getenv("VAULT_TOKEN_FILE"))).strip())
            .POST(HttpRequest.BodyPublishers.ofString("{\"" + field + "\":\"" + value + "\"}"));
        var response = HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString());
        var found = Pattern.compile("\"" + result + "\":\"([^\"]*)\"").matcher(response.body());
        if (response.statusCode() != 200 || !found.find()) throw new IllegalStateException(response.body());
        return found.group(1);
    }

    public static void main(String[] arguments) throws Exception {
        var plaintext = Base64.getEncoder().encodeToString("a note".getBytes("UTF-8"));
        var sealed = transit("encrypt", "plaintext", plaintext, "ciphertext");
        var opened = transit("decrypt", "ciphertext", sealed, "plaintext");
        System.out.println(new String(Base64.getDecoder().decode(opened), "UTF-8"));
    }
}
