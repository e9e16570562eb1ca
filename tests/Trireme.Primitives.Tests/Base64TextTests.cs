using System.Text;

namespace Trireme.Primitives.Tests;

public sealed class Base64TextTests
{
    [Theory]
    [InlineData("", "")]
    [InlineData("QUJD", "ABC")]
    [InlineData("QQ==", "A")]
    [InlineData("QR==", "A")]
    [InlineData("Qf==", "A")]
    [InlineData("QUL=", "AB")]
    [InlineData("QUJD\nQR\r\n=\n= \n", "ABCA")]
    public void Unused_bits_are_ignored(string text, string expected)
    {
        var bytes = new byte[expected.Length];

        Assert.Equal(expected, Encoding.ASCII.GetString(Base64Text.Decode(text)));
        Assert.True(Base64Text.TryDecode(text, bytes, out var length));
        Assert.Equal(expected, Encoding.ASCII.GetString(bytes, 0, length));
    }

    [Theory]
    [InlineData("=")]
    [InlineData("QR")]
    [InlineData("QR=")]
    [InlineData("Q!==")]
    [InlineData("R===")]
    [InlineData("QQ==QQ==")]
    public void Other_text_is_refused(string text)
    {
        Assert.Throws<FormatException>(() => Base64Text.Decode(text));
        Assert.False(Base64Text.TryDecode(text, new byte[8], out _));
    }
}
