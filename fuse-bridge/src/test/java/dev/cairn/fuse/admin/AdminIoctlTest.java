package dev.cairn.fuse.admin;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.fuse.calls.Ioctls;
import org.junit.jupiter.api.Test;

class AdminIoctlTest {
    @Test
    void the_number_is_what_the_kernel_makes_of_size_and_direction() {
        assertThat(Ioctls.QUESTION).isEqualTo(0xE000CA01);
    }
}
