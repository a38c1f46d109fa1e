package dev.cairn.trees.mirror;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SourceAddressTest {
    @ParameterizedTest
    @ValueSource(strings = {"-oX=1:/dir", "[-oX=1]:/dir", "]-oX=1:/dir", "[[]-oX=1:/dir"})
    void a_host_cannot_become_an_option_of_ssh(String address) {
        assertThatIllegalArgumentException().isThrownBy(() -> SourceAddress.parse(address)).withMessageContaining("names no source");
    }

    @ParameterizedTest
    @ValueSource(strings = {"site-a:/dir", "root@[fe80::1]:/dir", "[::1]:/"})
    void usual_addresses_are_kept(String address) {
        assertThat(SourceAddress.parse(address)).hasToString(address);
    }
}
